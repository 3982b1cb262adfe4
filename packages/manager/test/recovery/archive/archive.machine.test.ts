/** Explores every order of events and timers of `manager.archive`, against a model of the work in flight. */
import { MachineCore, type MachineEffect, type TimerEffect } from '@cluster/core';
import { assert, expect, it } from 'vitest';
import { type ArchiveEvent, archiveMachine } from '../../../src/recovery/archive/archive.machine.ts';

type Work = MachineEffect<typeof archiveMachine>['type'];
type Input = ArchiveEvent | { readonly type: 'TIMER'; readonly timer: string };

const bothWays = <T>(make: (flag: boolean) => T): T[] => [make(true), make(false)];
const completions: Partial<Record<Work, readonly ArchiveEvent[]>> = {
  resume: [{ type: 'RESUMED' }, { type: 'ROUND_FAILED' }],
  collect: [
    ...bothWays((isNew) => ({ type: 'COLLECTED', isNew, isOneCut: true }) as const),
    { type: 'ROUND_FAILED' },
  ],
  uploadIncrement: [
    ...bothWays((namesNewBase) => ({ type: 'UPLOADED', namesNewBase }) as const),
    { type: 'ROUND_FAILED' },
  ],
  uploadBase: [{ type: 'BASE_UPLOADED' }, { type: 'BASE_FAILED' }],
  prune: [{ type: 'PRUNED' }, { type: 'PRUNE_FAILED' }],
  check: bothWays((isIntact) => ({ type: 'CHECKED', isIntact }) as const),
};
const regionOf = (work: Work): string => (['uploadBase', 'prune', 'check'].includes(work) ? 'base' : 'log');

class Model {
  readonly core = new MachineCore(archiveMachine, { everyMs: 1_800_000 });
  /** The delay of each timer that is set. */
  timers = new Map<string, number>();
  inFlight: Work[] = [];
  isLeader = false;
  isResumed = false;

  send(input: Input, completes?: Work): this {
    this.inFlight = input.type === 'DEPOSED' ? [] : this.inFlight.filter((work) => work !== completes);
    if (input.type === 'TIMER') this.timers.delete(input.timer);
    if (input.type === 'ELECTED' || input.type === 'DEPOSED') this.isLeader = input.type === 'ELECTED';
    this.isResumed = this.isLeader && (this.isResumed || input.type === 'RESUMED');
    this.core.handle(input, 0, { observer: null, emit: (effect) => this.#execute(effect, input) });
    return this;
  }

  *successors(): Generator<Model> {
    const always = [this.isLeader ? 'DEPOSED' : 'ELECTED', 'ROUND_DUE', 'BASE_DUE'] as const;
    for (const type of always) if (type !== 'BASE_DUE' || this.isResumed) yield this.#copy().send({ type });
    for (const timer of this.timers.keys()) yield this.#copy().send({ type: 'TIMER', timer });
    for (const work of this.inFlight)
      for (const event of completions[work] ?? []) yield this.#copy().send(event, work);
  }

  #execute(effect: { readonly type: Work } | TimerEffect, input: Input): void {
    if (effect.type === 'setTimer') return void this.timers.set(effect.timer, effect.delayMs);
    if (effect.type === 'cancelTimer') return void this.timers.delete(effect.timer);
    const { type } = effect;
    assert(this.isLeader, 'only the leader uploads');
    assert(!this.inFlight.map(regionOf).includes(regionOf(type)), 'one step of each kind at a time');
    assert(this.isResumed || type === 'resume' || type === 'check', 'it lists the store first');
    assert(type !== 'uploadIncrement' || ('isNew' in input && input.isNew), 'only a new round is uploaded');
    assert(type !== 'prune' || input.type === 'BASE_UPLOADED', 'it prunes only after a base');
    this.inFlight.push(effect.type);
  }

  #copy(): Model {
    const { inFlight, isLeader, isResumed, timers } = this;
    const copy = Object.assign(new Model(), { inFlight, isLeader, isResumed, timers: new Map(timers) });
    copy.core.restore(this.core.checkpoint());
    return copy;
  }
}

it('never overlaps its steps, never stalls as the leader, and does nothing on standby', () => {
  const seen = new Map([['', new Model()]]);
  for (const model of seen.values())
    for (const next of model.successors()) {
      const { core, inFlight, isLeader, isResumed, timers } = next;
      const isRoundComing =
        inFlight.map(regionOf).includes('log') || timers.keys().some((name) => name.includes('.log.'));
      assert(isRoundComing === isLeader, `a round is coming in ${core.state}`);
      assert(isLeader || timers.size === 0, 'standby has no timer');
      const key = JSON.stringify([core.state, isResumed, core.view['isListingDue']]);
      if (!seen.has(key)) seen.set(key, next);
    }
  // Standby, and each pair of the five states of the log and the five of the base.
  expect(new Set(seen.values().map(({ core }) => core.state || 'standby')).size).toBe(1 + 5 * 5);
});

it.each([
  { isIntact: true, next: 'collect' },
  { isIntact: false, next: 'resume' },
])('continues its rounds during the hourly listing, and then does $next', ({ isIntact, next }) => {
  const model = new Model().send({ type: 'ELECTED' }).send({ type: 'RESUMED' }, 'resume');
  const fire = (name: string): Model =>
    model.send({ type: 'TIMER', timer: model.timers.keys().find((timer) => timer.includes(name)) ?? '' });
  const round = (): Model => model.send({ type: 'COLLECTED', isNew: false, isOneCut: true }, 'collect');
  round();
  fire('checkInterval');
  expect(fire('.log.').inFlight).toEqual(['check', 'collect']);
  round().send({ type: 'CHECKED', isIntact }, 'check');
  expect(fire('.log.').inFlight).toEqual([next]);
});

it('waits longer before each base until an increment names one', () => {
  const model = new Model().send({ type: 'ELECTED' }).send({ type: 'RESUMED' }, 'resume');
  const pauseAfterBase = (namesNewBase: boolean): number | undefined => {
    model.send({ type: 'COLLECTED', isNew: false, isOneCut: true }, 'collect').send({ type: 'BASE_DUE' });
    model
      .send({ type: 'BASE_UPLOADED' }, 'uploadBase')
      .send({ type: 'COLLECTED', isNew: true, isOneCut: true }, 'collect');
    model.send({ type: 'UPLOADED', namesNewBase }, 'uploadIncrement').send({ type: 'PRUNED' }, 'prune');
    const [timer = '', delayMs] = model.timers.entries().find(([name]) => name.includes('baseBackoff')) ?? [];
    model.send({ type: 'TIMER', timer }).send({ type: 'ROUND_DUE' });
    return delayMs;
  };
  expect([false, false, false, true].map(pauseAfterBase)).toEqual([1000, 2000, 4000, 500]);
});
