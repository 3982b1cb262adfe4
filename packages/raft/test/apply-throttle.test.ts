import { describe, expect, it } from 'vitest';
import { TestGroup, type TestNode, valueOf } from './support/group.ts';

function setUp(applyEveryMs?: number) {
  const group = new TestGroup(['a', 'b', 'c'], {
    config: applyEveryMs === undefined ? {} : { applyEveryMs },
  });
  const leader = group.electLeader();
  const [follower, other] = group.followers as [TestNode, TestNode];
  group.clock.advance(200);
  /** A write at the leader each millisecond. */
  const write = (writes: number): void => {
    for (let at = 0; at < writes; at++) {
      group.propose(leader.name, `write ${at}`);
      group.clock.advance(1);
    }
  };
  return { group, leader, follower, other, write };
}

describe('a follower with applyEveryMs', () => {
  it('applies the same writes in far fewer batches, while the leader’s batch count is unchanged', () => {
    const [paced, plain] = [setUp(20), setUp()];
    for (const { group, write } of [paced, plain]) {
      write(200);
      group.clock.advance(100);
    }
    expect(paced.follower.ledger.lines).toEqual(paced.leader.ledger.lines);
    expect(paced.follower.ledger.lines).toHaveLength(200);
    expect(paced.follower.ledger.batches.length).toBeLessThanOrEqual(13);
    expect(plain.follower.ledger.batches.length).toBeGreaterThan(100);
    expect(paced.leader.ledger.batches).toHaveLength(plain.leader.ledger.batches.length);
  });

  it('does not delay a write after a pause', () => {
    const { group, leader, follower, write } = setUp(1000);
    group.clock.advance(1000);
    write(1);
    group.clock.advance(20);
    expect(follower.replica.status().appliedIndex).toBe(leader.replica.status().commitIndex);
  });

  it.each<[string, (replica: TestNode['replica']) => unknown]>([
    ['reads', (replica) => replica.read(() => undefined)],
    ['proposes', (replica) => replica.propose(new Uint8Array(1), {}, () => undefined)],
    ['says that it waits', (replica) => replica.applyNow()],
  ])('applies immediately only on the node where a caller %s', (_, call) => {
    const { group, leader, follower, other, write } = setUp(1000);
    group.clock.advance(1000);
    write(50);
    call(follower.replica);
    write(50);
    group.clock.advance(20);
    const { commitIndex } = leader.replica.status();
    expect(follower.replica.status().appliedIndex).toBe(commitIndex);
    expect(other.replica.status().appliedIndex).toBeLessThan(commitIndex - 90);
  });

  it('responds to a write without throttling once it becomes leader', () => {
    const { group, leader, follower, write } = setUp(1000);
    group.clock.advance(1000);
    write(50);
    leader.replica.transferLeadership(follower.name, () => undefined);
    group.clock.advance(30);
    const call = group.propose(follower.name, 'last');
    group.clock.advance(30);
    expect(valueOf(call).index).toBe(follower.replica.status().appliedIndex);
  });
});
