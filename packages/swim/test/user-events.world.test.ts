/** User events under load, across a restart and during joins: each is delivered once, refused at the sender, or reported as lost. */
import { decode, encode } from '@cluster/sim/testing';
import type { SwimConfigInput } from '@cluster/swim';
import { diskPeers } from '@cluster/swim/support';
import { describe, expect, it } from 'vitest';
import { Pool, withoutDelay } from './pool.ts';

class Listening {
  readonly pool: Pool;
  readonly warnings: string[] = [];
  readonly #heard = new Map<string, string[]>();

  constructor(count: number, seed: number, config: Partial<SwimConfigInput> = {}) {
    this.pool = new Pool(count, seed, config, {}, (name, { disk }) => ({
      peers: diskPeers(disk, 'swim'),
      logger: {
        log: (level, message) => {
          if (level === 'warn') this.warnings.push(`${name}: ${message}`);
        },
      },
    }));
    this.pool.world.runWhileNot(() => this.pool.converged(), 30_000);
    this.pool.world.runFor(5000);
    for (const name of this.pool.names) this.listen(name);
  }

  listen(name: string): void {
    const heard: string[] = [];
    this.#heard.set(name, heard);
    this.pool.engine(name).onUserEvent(({ payload }) => heard.push(decode(payload)));
    this.pool.engine(name).onEventsMissed((count) => heard.push(`missed ${count}`));
  }

  heard(name: string): readonly string[] {
    return this.#heard.get(name)?.toSorted() ?? [];
  }

  /** @returns the payloads, sorted. */
  send(name: string, count: number, prefix = name): readonly string[] {
    const payloads = Array.from({ length: count }, (_, i) => `${prefix}-${i}`);
    for (const payload of payloads) this.pool.engine(name).sendEvent('changed', encode(payload));
    return payloads.toSorted();
  }
}

describe('a burst of user events', () => {
  it.each([
    [3, 1, 2000],
    [3, 3, 700],
    [8, 2, 600],
  ])('reaches all of %i members once, from %i senders with %i each', (count, senders, each) => {
    const test = new Listening(count, 1);
    const sent = test.pool.names.slice(0, senders).flatMap((name) => test.send(name, each));
    test.pool.world.runFor(90_000);
    for (const name of test.pool.names) expect(test.heard(name)).toEqual(sent.toSorted());
    expect(test.warnings).toEqual(Array<unknown>(senders).fill(expect.stringContaining('queueing')));
  });

  it('is paced too when a listener sends it', () => {
    const test = new Listening(3, 2, { pushPullPeriodMs: 0 });
    const stop = test.pool.engine('n2').onUserEvent(() => {
      stop();
      test.send('n2', 1000);
    });
    test.send('n1', 1);
    test.pool.world.runFor(30_000);
    expect(new Set(test.heard('n3')).size).toBe(1001);
  });

  it('is rejected at the sender when the queue is full, and accepted events arrive', () => {
    const test = new Listening(3, 3, { serf: { broadcastsMax: 200 } });
    // 128 go to gossip immediately, and 200 wait.
    const accepted = test.send('n1', 328);
    expect(() => test.send('n1', 1, 'late')).toThrow(
      expect.objectContaining({ code: 'SWIM_EVENTS_BUSY' }) as Error,
    );
    test.pool.world.runFor(30_000);
    expect(test.heard('n2')).toEqual(accepted);
  });

  /** Leaves, and stops immediately if that succeeds. @returns the error code, or `left`. */
  function leave({ pool }: Listening, name: string): string | undefined {
    let result: string | undefined;
    pool.engine(name).leave((outcome) => {
      result = outcome.ok ? 'left' : outcome.error.code;
      if (outcome.ok) pool.engine(name).stop();
    });
    pool.world.runWhileNot(() => result !== undefined, 30_000);
    return result;
  }

  it.each([1, 100, 300])('of %i is sent before a leave, which refuses further ones', (count) => {
    const test = new Listening(3, 4);
    const sent = test.send('n1', count);
    test.pool.engine('n1').leave(() => undefined);
    expect(() => test.send('n1', 1)).toThrow(expect.objectContaining({ code: 'SWIM_LEFT' }) as Error);
    expect(leave(test, 'n1')).toBe('left');
    test.pool.world.runFor(3000);
    for (const name of test.pool.names) expect(test.heard(name)).toEqual(sent);
    expect(test.pool.stateOf('n2', 'n1')).toBe('Left');
  });

  it('that outlasts leaveTimeoutMs fails the leave, and is complete after retries', () => {
    const test = new Listening(3, 4);
    const sent = test.send('n1', 1500);
    expect(leave(test, 'n1')).toBe('SWIM_EVENTS_UNSENT');
    expect(test.pool.stateOf('n2', 'n1')).toBe('Alive');
    let retries = 0;
    while (leave(test, 'n1') !== 'left') expect(++retries).toBeLessThan(5);
    test.pool.world.runFor(60_000);
    for (const name of test.pool.names) expect(test.heard(name)).toEqual(sent);
  });

  it('of the only member reaches that member, and does not delay its leave', () => {
    const test = new Listening(1, 4);
    const sent = test.send('n1', 1000);
    const { nowMs } = test.pool.world;
    expect([leave(test, 'n1'), test.pool.world.nowMs]).toEqual(['left', nowMs]);
    expect(test.heard('n1')).toEqual(sent);
  });

  it('of another member does not delay a leave', () => {
    const test = new Listening(3, 4);
    test.send('n2', 3000);
    test.pool.world.runFor(1000);
    const { nowMs } = test.pool.world;
    expect(leave(test, 'n1')).toBe('left');
    expect(test.pool.world.nowMs - nowMs).toBeLessThan(3000);
  });

  it('is reported to a member that was cut off, with the number that it lost', () => {
    const test = new Listening(3, 5);
    test.pool.world.partition([['n1', 'n2'], ['n3']]);
    test.send('n1', 700);
    test.pool.world.runFor(60_000);
    test.pool.world.heal();
    test.pool.world.runFor(120_000);
    const heard = test.heard('n3');
    expect([heard[0], new Set(heard).size - 1]).toEqual([`missed ${700 - 512}`, 512]);
    expect(test.warnings).toContain('n3: missed user events: they exceeded serf.eventBuffer');
  });
});

it('identical events of two members both arrive, if one is received before the other has left', () => {
  // The response to a probe or a push/pull would carry the other event at once.
  const test = new Listening(2, 6, { probePeriodMs: 60_000, pushPullPeriodMs: 0 });
  test.pool.world.setNetwork(withoutDelay);
  for (let round = 0; round < 10; round++) {
    for (const name of test.pool.names) test.send(name, 1, 'job-done');
    test.pool.world.runFor(3170);
  }
  for (const name of test.pool.names) expect(test.heard(name)).toHaveLength(20);
});

it.each([5, 600])('the first event after a restart arrives, although the pool has seen %i', (before) => {
  const test = new Listening(3, 7);
  const sent = test.send('n3', before);
  test.pool.world.runFor(20_000);
  test.pool.world.crash('n3');
  test.pool.world.restart('n3');
  test.listen('n3');
  test.pool.world.runWhileNot(() => test.pool.engine('n3').agentState !== 'stopped', 1000);
  // The same as the first event before the restart.
  test.send('n3', 1);
  test.pool.world.runFor(10_000);
  expect(test.heard('n1')).toEqual(['n3-0', ...sent]);
  expect(test.heard('n3')).toEqual(['n3-0']);
});

it('a member that restarts alone still gets its own events', () => {
  const test = new Listening(2, 8);
  for (const name of test.pool.names) test.pool.world.crash(name);
  test.pool.world.restart('n1');
  test.listen('n1');
  test.pool.world.runFor(100);
  test.send('n1', 1);
  test.pool.world.runFor(11_000);
  expect(test.heard('n1')).toEqual(['n1-0']);
});

it('a member that joins again does not skip an event that is still spreading', () => {
  const test = new Listening(3, 9);
  test.send('n1', 1);
  test.pool.join('n3', 'n1');
  test.pool.world.runFor(5000);
  expect(test.heard('n3')).toEqual(['n1-0']);
});

it('an event that fits into no packet is logged, and arrives by push/pull', () => {
  const test = new Listening(2, 10, { serf: { eventBytesMax: 4000 } });
  test.send('n1', 1, 'x'.repeat(3000));
  test.pool.world.runFor(60_000);
  expect(test.heard('n2')).toHaveLength(1);
  expect(test.warnings).toEqual([expect.stringContaining('packetBytesMax')]);
  expect(test.pool.metrics.get('n1')?.value('broadcast_queue_depth', { queue: 'event' })).toBe(0);
});
