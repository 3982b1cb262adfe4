// A follower takes a leader's messages only after the proof of descent.
import { encodeMessage, type Envelope } from '@cluster/raft/internal';
import { ManualClock } from '@cluster/sim/testing';
import { expect, it } from 'vitest';
import { LeaderGate } from '../../src/replication/lineage/leader-gate.ts';

/** The replica has entries unless `isEmpty`, and is in term 5. */
function setUp(isEmpty = false) {
  const clock = new ManualClock();
  const verdicts: ((isProved: boolean) => void)[] = [];
  const delivered: string[] = [];
  const gate = new LeaderGate({
    nodeId: 'n1',
    group: 3,
    clock,
    onBug: (error) => {
      throw error;
    },
    replica: () => ({ term: 5, isEmpty }),
    verify: (_from, _term, done) => verdicts.push(done),
    deliver: (from) => delivered.push(from),
  });
  const send = (from: string, message: Envelope['message'], start = 1): void => {
    const label = { log: 1, isAgreed: true, start, knownAs: 1, calledAs: 1, isWhole: true };
    gate.receive(from, encodeMessage({ groupId: 3, message, label }));
  };
  return { clock, delivered, send, verdicts };
}

const append = (term: number): Envelope['message'] => ({
  type: 'append',
  term,
  prevIndex: 1,
  prevTerm: 1,
  commit: 1,
  entries: [],
});

it('holds the messages of a leader until its proof, which lasts for one term and one start', () => {
  const { delivered, send, verdicts } = setUp();
  send('a', append(5));
  send('a', append(5));
  expect(delivered).toEqual([]);
  verdicts[0]?.(true);
  send('a', append(5));
  expect([delivered.length, verdicts.length]).toEqual([3, 1]);
  send('a', append(6));
  send('a', append(5), 2);
  send('b', append(5));
  expect([delivered.length, verdicts.length]).toEqual([3, 4]);
});

it('drops the messages of a leader without a proof, and asks again later', async () => {
  const { clock, delivered, send, verdicts } = setUp();
  send('a', append(9));
  verdicts[0]?.(false);
  send('a', append(9));
  expect(verdicts).toHaveLength(1);
  await clock.advance(100);
  send('a', append(9));
  expect([delivered, verdicts.length]).toEqual([[], 2]);
});

it('lets Raft depose the leader of an earlier term, but not believe that its configuration omits this node', () => {
  const { delivered, send } = setUp();
  send('a', append(4));
  send('b', { type: 'leftOut', term: 4, index: 900, indexTerm: 4 });
  expect(delivered).toEqual(['a']);
});

it('ignores the verdict on an earlier term of the sender', () => {
  const { delivered, send, verdicts } = setUp();
  send('a', append(5));
  send('a', append(6));
  verdicts[0]?.(true);
  expect(delivered).toEqual([]);
  verdicts[1]?.(true);
  expect(delivered).toEqual(['a']);
});

it('verifies a later term of a refused sender immediately, and holds its messages past the retry delay', async () => {
  const { clock, delivered, send, verdicts } = setUp();
  send('a', append(5));
  verdicts[0]?.(false);
  send('a', append(6));
  await clock.advance(100);
  verdicts[1]?.(true);
  expect(delivered).toEqual(['a']);
});

it('needs no proof for an empty replica', () => {
  const { delivered, send, verdicts } = setUp(true);
  send('a', append(5));
  send('a', append(5));
  expect([delivered, verdicts]).toEqual([['a', 'a'], []]);
});
