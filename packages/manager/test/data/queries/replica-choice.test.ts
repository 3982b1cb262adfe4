import { ManualClock } from '@cluster/sim/testing';
import { describe, expect, it } from 'vitest';
import type { PickRequest } from '../../../src/data/queries/ports.ts';
import { ReplicaChoice, type ReplicaChoiceOptions } from '../../../src/data/queries/reads/replica-choice.ts';
import { FakeBalancer, FakeLog } from '../../fakes.ts';

/** Node n1 of three replicas, led by n2, beside n4, which has no data. */
function setUp(options: Partial<ReplicaChoiceOptions> = {}) {
  const [clock, log, balancer] = [new ManualClock(), new FakeLog(), new FakeBalancer([])];
  balancer.nodes = ['n4', 'n3', 'n1', 'n2'];
  log.state = { ...log.state, leaderId: 'n2', appliedIndex: 5 };
  const asked: PickRequest[] = [];
  const pick = balancer.pick.bind(balancer);
  balancer.pick = (request) => {
    asked.push(request);
    return pick(request);
  };
  const choice = new ReplicaChoice({
    nodeId: 'n1',
    clock,
    hasDatabase: true,
    log,
    balancer,
    replicas: () => ['n1', 'n2', 'n3'],
    isFresh: () => true,
    ...options,
  });
  const to = (request: Partial<Parameters<ReplicaChoice['pick']>[0]>): string | undefined =>
    choice.pick({ readOnly: true, ...request })?.nodeId;
  return { choice, to, log, asked, balancer, clock };
}

it('routes a query with an empty session ID like one without', () => {
  const { to, asked } = setUp();
  expect(to({ sessionId: '', readOnly: false })).toBe('n2');
  expect(to({ sessionId: '', minIndex: 9 })).toBe('n2');
  expect(asked.map(({ sessionId }) => sessionId)).toEqual([undefined, undefined]);
});

describe('a read that requires a log index', () => {
  it('goes to a replica that has reached it: this one, the leader, or one that has reported so', () => {
    const { to, choice } = setUp();
    expect(to({})).toBe('n3');
    expect(to({ minIndex: 5 })).toBe('n1');
    expect(to({ minIndex: 9 })).toBe('n2');
    choice.answered('n3', 9);
    expect(to({ minIndex: 9 })).toBe('n3');
    expect(to({ minIndex: 10 })).toBe('n2');
  });

  it('goes to a replica that keeps up, once the index has been known for longer than reads wait there', async () => {
    const { to, choice, clock } = setUp();
    choice.reported('n3', { appliedIndex: 9, isLeader: false, waitedMs: 10 });
    expect(to({ minIndex: 10 })).toBe('n2');
    await clock.advance(19);
    expect(to({ minIndex: 10 })).toBe('n2');
    await clock.advance(2);
    expect(to({ minIndex: 10 })).toBe('n3');
    // It still lacks an index that has been known for a long time.
    await clock.advance(200);
    choice.reported('n3', { appliedIndex: 9, isLeader: false, waitedMs: 0 });
    expect(to({ minIndex: 10 })).toBe('n2');
    choice.reported('n3', { appliedIndex: 10, isLeader: false, waitedMs: 0 });
    expect(to({ minIndex: 10 })).toBe('n3');
  });

  it('goes to the leader even when only the leader itself has reported its leadership', () => {
    const { to, choice } = setUp({ log: null });
    choice.reported('n2', { appliedIndex: 5, isLeader: true, waitedMs: 0 });
    expect(to({ minIndex: 9 })).toBe('n2');
  });

  it('goes to a replica that has to catch up when there is no other, or the others are far busier', () => {
    const { to, choice, asked } = setUp();
    expect(to({ minIndex: 9, exclude: ['n2'] })).toBe('n3');
    choice.answered('n3', 9);
    choice.refused('n3');
    expect(to({ minIndex: 9, exclude: ['n2'] })).toBe('n1');
    expect(to({ minIndex: 5 })).toBe('n1');
    expect(asked.at(-1)).toMatchObject({ candidates: ['n1', 'n2'], preferred: ['n1'] });
  });

  it('stays on the node of its session', () => {
    const { to, asked } = setUp();
    to({ minIndex: 9, sessionId: 's' });
    expect(asked).toMatchObject([{ sessionId: 's', preferred: undefined }]);
  });
});

describe('a session query', () => {
  it("goes to the session's owner, or else to the balancer's sticky node", () => {
    const { to, asked } = setUp();
    expect(to({ sessionId: 's', ownerId: 'n1' })).toBe('n1');
    expect(to({ sessionId: 's', ownerId: 'n1', readOnly: false })).toBe('n1');
    expect(asked.every(({ sessionId }) => sessionId === undefined)).toBe(true);
    expect(to({ sessionId: 's' })).toBe('n3');
    // It holds no data.
    expect(to({ sessionId: 's', ownerId: 'n4' })).toBe('n3');
    expect(asked.slice(2).every(({ sessionId }) => sessionId === 's')).toBe(true);
  });
});

describe('a keyed query', () => {
  it('may go to any replica of a database, and only to those of the map without one', () => {
    for (const hasDatabase of [true, false]) {
      const { to, asked } = setUp({ hasDatabase });
      to({ key: 'k' });
      expect(asked).toMatchObject([{ key: 'k', prefersReplicas: hasDatabase }]);
    }
  });
});

it('without a database, the leader and the owner of a session get a keyed query only if they have the key', () => {
  const map: Readonly<Record<string, string[]>> = { here: ['n2', 'n3'], elsewhere: ['n4'] };
  const { to, asked } = setUp({ hasDatabase: false, replicasOf: (key) => map[key] });
  for (const request of [{ readOnly: false }, { sessionId: 's', ownerId: 'n2' }]) {
    expect([to({ ...request, key: 'here' }), to({ ...request, key: 'unknown' })]).toEqual(['n2', 'n2']);
    expect(to({ ...request, key: 'elsewhere' })).toBe('n4');
    expect(asked.at(-1)).toMatchObject({ key: 'elsewhere', prefersReplicas: false });
  }
  expect(setUp({ replicasOf: (key) => map[key] }).to({ readOnly: false, key: 'elsewhere' })).toBe('n2');
});

it('a write goes only to the leader while one is known', () => {
  const { to, log } = setUp();
  expect(to({ readOnly: false })).toBe('n2');
  expect(to({ readOnly: false, exclude: ['n2'] })).toBeUndefined();
  log.state = { ...log.state, leaderId: null };
  expect(to({ readOnly: false })).toBe('n3');
});
