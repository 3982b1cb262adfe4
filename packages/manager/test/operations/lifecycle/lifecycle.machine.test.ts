import type { Sink, TimerEffect } from '@cluster/core';
import { describe, expect, it } from 'vitest';
import { LifecycleCore, type LifecycleEffect } from '../../../src/operations/lifecycle/lifecycle-core.ts';
import type { LifecycleEvent } from '../../../src/operations/lifecycle/lifecycle.machine.ts';

type Said = LifecycleEffect | TimerEffect;
type Told = LifecycleEvent | LifecycleEvent['type'];

class Story {
  readonly core = new LifecycleCore({ leaveTimeoutMs: 100, stopTimeoutMs: 200 });
  readonly said: Said[] = [];
  #nowMs = 0;
  readonly #out: Sink<LifecycleEffect> = { observer: null, emit: (effect) => void this.said.push(effect) };

  /** A summary of the effects of the events. */
  tell(...events: Told[]): string[] {
    this.said.length = 0;
    for (const event of events)
      this.core.handle(typeof event === 'string' ? { type: event } : event, this.#nowMs++, this.#out);
    return this.said.map((effect) => {
      switch (effect.type) {
        case 'refuse':
          return `refuse ${effect.command} in ${effect.state}`;
        case 'setGate':
          return effect.open ? 'open the gate' : 'close the gate';
        case 'stateChanged':
          return `now ${effect.state}`;
        case 'setTimer':
          return `timer ${effect.delayMs}`;
        case 'openComponents':
        case 'contactSeeds':
        case 'announceLeave':
        case 'drainHandlers':
        case 'abandonHandlers':
        case 'closeComponents':
        case 'cancelTimer':
          return effect.type;
      }
    });
  }

  /** The timer set last fires. */
  fire(): string {
    const timer = this.said.findLast((effect) => effect.type === 'setTimer');
    if (timer?.type !== 'setTimer') throw new Error('no timer');
    this.core.handle({ type: 'TIMER', timer: timer.timer }, this.#nowMs++, this.#out);
    return this.core.state;
  }

  static at(...events: Told[]): Story {
    const story = new Story();
    story.tell(...events);
    return story;
  }
}

describe('a newly created manager', () => {
  it('opens its components on start, and accepts calls only once they are open', () => {
    const story = new Story();
    expect(story.tell('START')).toEqual(['openComponents', 'now starting']);
    expect(story.tell('OPENED')).toEqual(['open the gate', 'now running.alone']);
  });

  it('terminates directly when it is stopped before it started', () => {
    expect(new Story().tell('STOP')).toEqual(['now stopped']);
  });

  it('refuses to join or leave', () => {
    expect(new Story().tell('JOIN', 'LEAVE')).toEqual(['refuse join in created', 'refuse leave in created']);
  });
});

describe('a starting manager', () => {
  it('closes the opened components when one fails to open', () => {
    expect(Story.at('START').tell('OPEN_FAILED')).toEqual(['closeComponents', 'now failed']);
  });

  it('can be stopped, and a late completion changes nothing', () => {
    const story = Story.at('START');
    expect(story.tell('STOP')).toEqual(['closeComponents', 'timer 200', 'now stopping']);
    expect(story.tell('OPENED')).toEqual([]);
    expect(story.core.state).toBe('stopping');
  });

  it('does not start twice', () => {
    expect(Story.at('START').tell('START')).toEqual(['refuse start in starting']);
    expect(Story.at('START', 'OPENED').tell('START')).toEqual(['refuse start in running.alone']);
  });
});

describe('a running manager', () => {
  it('contacts the seeds on join, and is a member once one has responded', () => {
    const story = Story.at('START', 'OPENED');
    expect(story.tell('JOIN')).toEqual(['contactSeeds', 'now running.joining']);
    expect(story.tell('JOINED')).toEqual(['now running.member']);
  });

  it('is standalone again when no seed responded, and may retry', () => {
    const story = Story.at('START', 'OPENED', 'JOIN');
    expect(story.tell('JOIN_FAILED')).toEqual(['now running.alone']);
    expect(story.tell('JOIN')).toEqual(['contactSeeds', 'now running.joining']);
  });

  it('runs one join at a time', () => {
    const story = Story.at('START', 'OPENED', 'JOIN');
    expect(story.tell('JOIN')).toEqual(['refuse join in running.joining']);
  });

  it('becomes a member when other nodes join it, and may then contact more seeds', () => {
    const story = Story.at('START', 'OPENED');
    expect(story.tell('MEMBER_SEEN')).toEqual(['now running.member']);
    expect(story.tell('JOIN')).toEqual(['contactSeeds']);
    expect(story.tell('JOINED', 'JOIN_FAILED')).toEqual([]);
    expect(story.core.state).toBe('running.member');
  });

  it('stops accepting calls and fails when a component is lost', () => {
    expect(Story.at('START', 'OPENED').tell('COMPONENT_FAILED')).toEqual([
      'close the gate',
      'closeComponents',
      'now failed',
    ]);
  });

  it('closes immediately on stop', () => {
    expect(Story.at('START', 'OPENED', 'MEMBER_SEEN').tell('STOP')).toEqual([
      'close the gate',
      'closeComponents',
      'timer 200',
      'now stopping',
    ]);
  });
});

describe('a leaving manager', () => {
  const leave = ['START', 'OPENED', 'MEMBER_SEEN', 'LEAVE'] as const;

  it('accepts no calls while it announces the leave', () => {
    expect(Story.at('START', 'OPENED').tell('LEAVE')).toEqual([
      'close the gate',
      'announceLeave',
      'timer 100',
      'now leaving',
    ]);
  });

  it('has left once the announcement has spread or timed out', () => {
    const story = Story.at(...leave);
    expect(story.tell('LEFT')).toContain('now left');
    const impatient = new Story();
    impatient.tell(...leave);
    expect(impatient.fire()).toBe('left');
  });

  it('can be stopped before and after the announcement has spread', () => {
    expect(Story.at(...leave).tell('STOP')).toContain('now stopping');
    expect(Story.at(...leave, 'LEFT').tell('STOP')).toContain('now stopping');
  });

  it('does not rejoin', () => {
    expect(Story.at(...leave, 'LEFT').tell('START', 'JOIN', 'LEAVE')).toEqual([
      'refuse start in left',
      'refuse join in left',
      'refuse leave in left',
    ]);
  });
});

describe('a manager that is stopped while message handlers run', () => {
  const stop = { type: 'STOP', drainMs: 50 } as const;
  const close = ['closeComponents', 'timer 200', 'now stopping'];

  it('keeps accepting calls until they have finished', () => {
    const story = Story.at('START', 'OPENED');
    expect(story.tell(stop)).toEqual([
      'close the gate',
      'open the gate',
      'drainHandlers',
      'timer 50',
      'now draining',
    ]);
    expect(story.tell(stop)).toEqual([]);
    expect(story.tell('DRAINED')).toEqual(expect.arrayContaining(['close the gate', ...close]));
  });

  it('abandons them at the timeout', () => {
    const story = Story.at('START', 'OPENED', stop);
    expect(story.fire()).toBe('stopping');
    expect(story.said).toContainEqual({ type: 'abandonHandlers' });
  });

  it('does not open the gate again after a leave', () => {
    expect(Story.at('START', 'OPENED', 'LEAVE', 'LEFT').tell(stop)).toEqual([
      'drainHandlers',
      'timer 50',
      'now draining',
    ]);
  });

  it('closes immediately if it has failed, or fails meanwhile', () => {
    expect(Story.at('START', 'OPENED', 'COMPONENT_FAILED').tell(stop)).toEqual(close);
    expect(Story.at('START', 'OPENED', stop).tell('COMPONENT_FAILED')).toEqual(expect.arrayContaining(close));
  });
});

describe('a stopping manager', () => {
  it('has stopped once all components are closed or closing has timed out', () => {
    expect(Story.at('START', 'OPENED', 'STOP').tell('CLOSED')).toContain('now stopped');
    const impatient = new Story();
    impatient.tell('START', 'OPENED', 'STOP');
    expect(impatient.fire()).toBe('stopped');
  });

  it('refuses everything afterwards', () => {
    expect(Story.at('STOP').tell('START', 'JOIN', 'LEAVE')).toEqual([
      'refuse start in stopped',
      'refuse join in stopped',
      'refuse leave in stopped',
    ]);
  });

  it('can be stopped after it has failed', () => {
    expect(Story.at('START', 'OPEN_FAILED').tell('STOP')).toEqual([
      'closeComponents',
      'timer 200',
      'now stopping',
    ]);
  });
});

describe('the lifecycle core', () => {
  it('resumes from a checkpoint with the same behaviour', () => {
    const story = Story.at('START', 'OPENED', 'JOIN');
    const copy = new LifecycleCore({ leaveTimeoutMs: 100, stopTimeoutMs: 200 });
    copy.restore(story.core.checkpoint());
    expect(copy.state).toBe('running.joining');
    copy.handle({ type: 'JOINED' }, 9, { observer: null, emit: () => undefined });
    expect(copy.state).toBe('running.member');
    const fresh = new LifecycleCore({ leaveTimeoutMs: 100, stopTimeoutMs: 200 });
    fresh.restore(new Story().core.checkpoint());
    expect(fresh.state).toBe('created');
  });
});
