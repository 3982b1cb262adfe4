/** Proposals without a session that a follower has forwarded when the leader changes. */
import { describe, expect, it } from 'vitest';
import type { ProposalResult } from '../src/index.ts';
import { decodeMessage } from '../src/wire.ts';
import { type Call, errorOf, TestGroup, valueOf } from './support/group.ts';
import { words } from './support/ledger.ts';
import { BenchCluster } from './support/bench.ts';

const names = ['a', 'b', 'c'];

const typeOf = (bytes: Uint8Array): string => {
  const decoded = decodeMessage(bytes, Infinity);
  return 'message' in decoded ? decoded.message.type : '';
};

/** Proposes at every node each millisecond, while leadership moves on 12 times. `between` runs before each transfer. */
function expectTransfersToFailNothing(
  group: TestGroup,
  between?: (round: number, write: (ms: number) => void) => void,
): void {
  const calls: Call<ProposalResult>[] = [];
  const write = (ms: number): void => {
    for (let at = 0; at < ms; at++) {
      for (const name of names) calls.push(group.propose(name, String(calls.length)));
      group.clock.advance(1);
    }
  };
  const settle = (): void =>
    group.clock.advanceUntil(() => calls.every(({ outcome }) => outcome !== undefined));
  for (let round = 0; round < 12; round++) {
    const { name, replica } = group.electLeader();
    between?.(round, write);
    write(5);
    const to = replica
      .status()
      .voters.find((voter, at, all) => voter !== name && (round % 2 === 0 || at > 0 || all.length < 3));
    replica.transferLeadership(to ?? '', () => undefined);
    write(15);
    settle();
    expect(group.leader?.name).toBe(to);
  }
  group.clock.advance(100);
  const { lines } = group.node('a').ledger;
  expect(calls.map((call) => lines[Number(words(valueOf(call).result)) - 1])).toEqual(
    calls.map((_, at) => String(at)),
  );
  for (const { ledger } of group.nodes.values()) expect(ledger.lines).toEqual(lines);
  expect(lines).toHaveLength(calls.length);
}

describe('a leadership transfer under load fails no proposal, and applies each once', () => {
  it('when the former leader responds after the new one is elected', () => {
    const group = new TestGroup(names);
    group.network.filter = (from, to, bytes) => {
      if (!typeOf(bytes).startsWith('proposed')) return true;
      group.clock.setTimer(30, () => group.network.inject(from, to, bytes));
      return false;
    };
    expectTransfersToFailNothing(group);
  });

  it('when the first verdict on each proposal is lost', () => {
    const group = new TestGroup(names);
    const seen = new Set<string>();
    group.network.filter = (from, to, bytes) => {
      const decoded = decodeMessage(bytes, Infinity);
      if (!('message' in decoded) || decoded.message.type !== 'proposed') return true;
      const key = `${from} ${to} ${decoded.message.ref}`;
      return seen.has(key) || !seen.add(key);
    };
    expectTransfersToFailNothing(group);
  });

  it('when a follower has restarted', () => {
    const group = new TestGroup(names);
    expectTransfersToFailNothing(group, (_round, write) => {
      const name = group.followers[0]?.name ?? '';
      group.crash(name);
      group.restart(name);
      write(60);
    });
  });

  it('when a node becomes a learner and a voter again', () => {
    const group = new TestGroup(names);
    expectTransfersToFailNothing(group, (round, write) => {
      const { replica } = group.electLeader();
      const nodeId = replica.status().configuration.learners[0] ?? group.followers[0]?.name ?? '';
      write(10);
      replica.changeMembers([{ nodeId, becomes: round % 2 === 0 ? 'learner' : 'voter' }], (outcome) =>
        valueOf({ outcome }),
      );
      write(10);
    });
  });
});

describe('a proposal that was forwarded to a leader which then fails', () => {
  it('has an unknown outcome as soon as the next leader is known', () => {
    const group = new TestGroup(names);
    const old = group.electLeader();
    group.network.cut(old.name);
    const call = group.propose(group.followers[0]?.name ?? '', 'x');
    group.clock.advanceUntil(() => group.leader !== undefined && group.leader !== old);
    group.clock.advance(5);
    expect(errorOf(call).code).toBe('RAFT_OUTCOME_UNKNOWN');
  });

  it('has an unknown outcome two election timeouts after a transfer, and is not proposed again', () => {
    const group = new TestGroup(names);
    const old = group.electLeader();
    const name = group.followers[0]?.name ?? '';
    group.clock.advance(100);
    old.replica.transferLeadership(name, () => undefined);
    const call = group.propose(name, 'x');
    group.crash(old.name);
    group.clock.advance(900);
    expect(call.outcome).toBeUndefined();
    group.clock.advance(200);
    expect(errorOf(call)).toMatchObject({ code: 'RAFT_OUTCOME_UNKNOWN', retry: 'unsafe' });
    expect(group.leader?.ledger.lines).toEqual([]);
  });

  it.each(['before', 'after'])('does not wait if the connection is lost %s the election', (when) => {
    const group = new BenchCluster(names);
    group.elect('a');
    const follower = group.node('c');
    const ref = follower.propose('x');
    follower.clear();
    if (when === 'before') follower.lose('a');
    follower.receive('b', { type: 'commit', term: 2, commit: 0 });
    const responses = (): unknown[] => follower.effects.filter(({ type }) => type === 'respond');
    expect(responses()).toHaveLength(when === 'before' ? 1 : 0);
    follower.lose('a');
    expect(responses()).toEqual([{ type: 'respond', ref, answer: { status: 'unknown', submitted: true } }]);
  });
});
