import type { BalancerConfigInput } from '@cluster/balancer';
import { silentLogger } from '@cluster/core';
import { ManualClock } from '@cluster/sim/testing';
import { describe, expect, it } from 'vitest';
import { ReadinessAnnouncer } from '../../../src/operations/health/readiness-announcer.ts';
import { clientBalancer } from '../../../src/data/queries/balancer-adapter.ts';
import type { PickRequest } from '../../../src/data/queries/ports.ts';

it('a node announces a hold immediately, and a failed check only if it lasts', async () => {
  const clock = new ManualClock();
  const tags: (string | null)[] = [];
  const node = { isReady: false, isHeld: false };
  const announcer = new ReadinessAnnouncer({
    clock,
    logger: silentLogger,
    membership: { setTag: (_name, value) => void tags.push(value) },
    nodeId: 'a',
    readiness: () => (node.isReady ? 'ready' : 'unready'),
    nodes: () => 100,
    isHeld: () => node.isHeld,
    isMember: () => true,
  });
  const after = async (ms: number, isReady: boolean): Promise<readonly (string | null)[]> => {
    node.isReady = isReady;
    await clock.advance(ms);
    return tags.splice(0);
  };
  announcer.refresh();
  expect(await after(1500, false)).toEqual([]);
  expect(await after(5000, true)).toEqual([]);
  announcer.changed();
  expect(await after(3000, false)).toEqual(['1']);
  expect(await after(250, true)).toEqual([null]);
  node.isHeld = true;
  announcer.refresh();
  expect(tags).toEqual(['1']);
});

it('an unready node with 250 shards checks its readiness once a second', async () => {
  const clock = new ManualClock();
  let checks = 0;
  new ReadinessAnnouncer({
    clock,
    logger: silentLogger,
    membership: { setTag: () => undefined },
    nodeId: 'a',
    readiness: () => (checks++, 'unready'),
    nodes: () => 3,
    shards: 250,
    isHeld: () => false,
    isMember: () => true,
  }).refresh();
  await clock.advance(10_000);
  expect(checks).toBe(11);
});

it.each([
  [5, 3000, 4500],
  [100, 30_000, 62_000],
])(
  'a gateway among %i nodes announces that it lacks the voters after %i to %i ms',
  async (size, minMs, maxMs) => {
    const clock = new ManualClock();
    const announcedMs: number[] = [];
    const startMs = clock.nowMs();
    new ReadinessAnnouncer({
      clock,
      logger: silentLogger,
      membership: { setTag: () => void announcedMs.push(clock.nowMs() - startMs) },
      nodeId: 'a',
      readiness: () => 'awaitsVoters',
      nodes: () => (clock.nowMs() === startMs ? 1 : size),
      isHeld: () => false,
      isMember: () => true,
    }).refresh();
    await clock.advance(maxMs);
    expect(announcedMs).toHaveLength(1);
    expect(announcedMs[0]).toBeGreaterThanOrEqual(minMs);
  },
);

describe('routing', () => {
  function setUp(config: BalancerConfigInput = {}) {
    const ports = {
      clock: new ManualClock(),
      seed: 1,
      replicas: { replicasOf: (key: string) => key.split('') },
    };
    const balancer = clientBalancer({ strategy: 'round-robin', ...config }, ports);
    balancer.setEndpoints(['a', 'b', 'c'].map((nodeId) => ({ nodeId, weight: 1, datacenter: '', rack: '' })));
    const targets = (unready: string, request: PickRequest = {}): string => {
      balancer.setUnready?.(unready.split(''));
      const picked = Array.from({ length: 9 }, () => {
        const route = balancer.pick(request);
        route?.done({ ok: true });
        return route?.nodeId ?? '-';
      });
      return [...new Set(picked)].toSorted().join('');
    };
    return targets;
  }

  it.each<[string, PickRequest, string]>([
    ['c', {}, 'ab'],
    ['abc', {}, 'abc'],
    ['c', { candidates: ['c'] }, 'c'],
    ['c', { exclude: ['a'] }, 'b'],
    ['c', { exclude: ['a', 'b'] }, 'c'],
    ['c', { key: 'bc' }, 'b'],
    ['bc', { key: 'bc' }, 'bc'],
  ])('with %s not ready, sends %j to %s', (unready, request, expected) => {
    expect(setUp()(unready, request)).toBe(expected);
  });

  it.each([false, true])('moves a sticky session to one ready node, unless it is strict (%s)', (strict) => {
    const targets = setUp({ affinity: { strict } });
    const home = targets('', { sessionId: 's' });
    const meanwhile = targets(home, { sessionId: 's' });
    expect(meanwhile).toMatch(/^[abc]$/);
    expect(meanwhile === home).toBe(strict);
    expect(targets('', { sessionId: 's' })).toBe(home);
  });
});
