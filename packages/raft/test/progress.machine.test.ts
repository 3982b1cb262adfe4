/** Every transition of `raft.progress`, seen from what the leader sends to a follower. */
import { describe, expect, it } from 'vitest';
import { Bench, log } from './support/bench.ts';
import { snapshotOf } from './support/snapshots.ts';

function leader(config: ConstructorParameters<typeof Bench>[0] = {}): Bench {
  const node = new Bench(config, { entries: log(1, 1, 1) });
  node.becomeLeader();
  return node;
}

const commands = (node: Bench, to: string): number[] =>
  node.sent('append', to).map(({ entries }) => entries.length);

describe('a follower in probe mode', () => {
  it('gets one message, and no more until it responds', () => {
    const node = leader();
    node.propose('x');
    node.propose('y');
    expect(commands(node, 'b')).toEqual([1]);
  });

  it('is probed again without entries at each heartbeat', () => {
    const node = leader();
    node.clear();
    node.pass(100);
    expect(node.sent('append', 'b')).toHaveLength(2);
    expect(commands(node, 'b')).toEqual([0, 0]);
    expect(node.sent('append', 'b')[0]).toMatchObject({ prevIndex: 3, prevTerm: 1 });
  });

  it('gets pipelined appends once its log matches', () => {
    const node = leader();
    node.accept('b');
    node.clear();
    node.propose('x');
    node.propose('y');
    expect(commands(node, 'b')).toEqual([1, 1]);
    expect(commands(node, 'c')).toEqual([]);
  });

  it('counts as matching when it accepts a probe without new durable entries', () => {
    const node = leader();
    node.accept('b', 3);
    node.clear();
    node.propose('x');
    node.propose('y');
    expect(commands(node, 'b')).toEqual([1, 1]);
  });

  it('stays in probe mode when it rejects, and gets entries from its hint onwards', () => {
    const node = leader();
    node.clear();
    node.receive('b', { type: 'appendRejected', term: 2, rejected: 3, hintIndex: 1, hintTerm: 1 });
    expect(node.sent('append', 'b')).toMatchObject([{ prevIndex: 1, prevTerm: 1 }]);
    expect(commands(node, 'b')).toEqual([3]);
    node.propose('x');
    expect(commands(node, 'b')).toEqual([3]);
  });

  it('ignores the rejection of an earlier probe', () => {
    const node = leader();
    node.receive('b', { type: 'appendRejected', term: 2, rejected: 3, hintIndex: 1, hintTerm: 1 });
    node.clear();
    node.receive('b', { type: 'appendRejected', term: 2, rejected: 3, hintIndex: 0, hintTerm: 0 });
    expect(node.sent('append', 'b')).toEqual([]);
  });
});

describe('a follower in replicate mode', () => {
  it('returns to probe mode when it lacks entries', () => {
    const node = leader();
    node.accept('b');
    node.propose('x');
    node.propose('y');
    node.clear();
    node.receive('b', { type: 'appendRejected', term: 2, rejected: 5, hintIndex: 4, hintTerm: 2 });
    expect(node.sent('append', 'b')).toMatchObject([{ prevIndex: 4 }]);
    expect(commands(node, 'b')).toEqual([2]);
    node.propose('z');
    expect(commands(node, 'b')).toEqual([2]);
    node.accept('b', 6);
    expect(commands(node, 'b')).toEqual([2, 1]);
  });

  it('stays in replicate mode when a rejection is older than its match index', () => {
    const node = leader();
    node.accept('b');
    node.clear();
    node.receive('b', { type: 'appendRejected', term: 2, rejected: 3, hintIndex: 1, hintTerm: 1 });
    node.propose('x');
    node.propose('y');
    expect(commands(node, 'b')).toEqual([1, 1]);
  });

  it('has no more messages in flight than the window allows, and gets the rest in batches', () => {
    const node = leader({ inflightMessagesMax: 3 });
    node.accept('b');
    node.clear();
    for (let i = 0; i < 10; i++) node.propose(String(i));
    expect(commands(node, 'b')).toEqual([1, 1, 1]);
    node.accept('b', 5);
    expect(commands(node, 'b')).toEqual([1, 1, 1, 7]);
  });

  it('has no more bytes in flight than the window allows', () => {
    const node = leader({ inflightBytesMax: 3000 });
    node.accept('b');
    node.clear();
    for (let i = 0; i < 5; i++) node.propose('x'.repeat(1500));
    expect(commands(node, 'b')).toEqual([1, 1]);
    node.accept('b', 5);
    expect(commands(node, 'b')).toEqual([1, 1, 3]);
  });

  it('gets batches of bounded size', () => {
    const node = leader({ appendBytesMax: 4000, inflightMessagesMax: 1 });
    node.accept('b');
    node.clear();
    for (let i = 0; i < 7; i++) node.propose('x'.repeat(1500));
    node.accept('b', 5);
    expect(commands(node, 'b')).toEqual([1, 2]);
    node.accept('b', 7);
    node.accept('b', 9);
    expect(commands(node, 'b')).toEqual([1, 2, 2, 2]);
  });
});

describe('a follower that needs compacted entries', () => {
  const behind = (config: ConstructorParameters<typeof Bench>[0] = {}): Bench => {
    const past = { base: { index: 3, term: 1 }, entries: log(1, 1, 1, 1, 1).slice(3), appliedIndex: 3 };
    const node = new Bench(config, { ...past, snapshot: snapshotOf(3) });
    node.becomeLeader();
    node.clear();
    return node;
  };
  const lacksAll = { type: 'appendRejected', term: 2, rejected: 5, hintIndex: 0, hintTerm: 0 } as const;

  it('is sent a snapshot and no entries until it reaches the base of the log', () => {
    const node = behind();
    node.receive('b', lacksAll);
    node.propose('x');
    node.pass(60);
    expect([node.of('readSnapshot').length, node.sent('append', 'b')]).toEqual([1, []]);
    node.receive('b', { type: 'snapshotAnswer', term: 2, index: 3, offset: 300, status: 'done' });
    expect(node.sent('append', 'b')).toMatchObject([{ prevIndex: 3, entries: { length: 4 } }]);
    node.propose('y');
    expect(node.sent('append', 'b')).toHaveLength(1);
    node.accept('b', 7);
    node.propose('z');
    expect(commands(node, 'b')).toEqual([4, 1, 1]);
  });

  it('is sent entries once it turns out to have reached the base by any means', () => {
    const node = behind();
    node.receive('b', lacksAll);
    node.accept('b', 4);
    expect(node.sent('append', 'b')).toMatchObject([{ prevIndex: 4 }]);
  });

  it('is sent a snapshot when the log is compacted past it during replication', () => {
    const node = behind({ inflightMessagesMax: 1 });
    node.accept('b', 4);
    node.accept('c');
    node.propose('x');
    node.accept('c');
    for (const command of ['y', 'z']) {
      node.propose(command);
      node.accept('c');
    }
    node.input({ type: 'SNAPSHOT', ref: 900 });
    node.input({ type: 'SNAPSHOT_TAKEN' });
    node.input({ type: 'SNAPSHOT_SAVED', id: snapshotOf(9, 2) });
    node.clear();
    node.pass(50);
    expect(node.of('readSnapshot')).toMatchObject([{ to: 'b', id: { index: 9 } }]);
  });
});
