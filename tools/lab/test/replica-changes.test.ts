/** A move and a deletion, as the page words them. */
import { expect, test } from 'vitest';
import { replicaChangesOf } from '../src/page/run/replica-changes.ts';
import { titleOf } from '../src/page/run/titles.ts';
import { type Draft, type Fields, logOf } from './drafts.ts';

const step = (ms: number, node: string, name: string, from: string, to: string, event: Fields): Draft => [
  ms,
  node,
  `${name}:5`,
  event,
  {
    machines: [
      { machine: `manager.${name}`, instance: name, event, from, to, taken: [], context: {}, actions: [] },
    ],
  },
];

test('names the shard, the nodes and the reason for a wait', () => {
  const log = logOf(
    [0, 'a', 'raft:5', { type: 'START' }, { view: { group: 'shard 5' } }],
    step(1, 'a', 'move', 'settled', 'opening', { type: 'STEP_DUE', nodeId: 'd' }),
    step(2, 'a', 'move', 'staging', 'promoting', { type: 'COMMITTED' }),
    step(3, 'a', 'move', 'promoting', 'verifying', { type: 'STEP_DUE', nodeId: 'b' }),
    step(4, 'a', 'move', 'verifying', 'waiting', {
      type: 'VOTERS_RESPONDED',
      problem: 'c has not caught up',
    }),
    step(5, 'a', 'move', 'removing', 'settled', { type: 'COMMITTED' }),
    step(6, 'b', 'deletion', 'deleting', 'idle', { type: 'DELETED' }),
  );
  expect(log.steps.map((_, index) => titleOf(log, index))).toEqual(
    expect.arrayContaining(['asks d to open a replica', 'postpones the move: c has not caught up']),
  );
  expect(replicaChangesOf(log).map(({ text }) => text)).toEqual([
    'shard 5: a has added a replica on d',
    'shard 5: a has removed the replica on b',
    'shard 5: b has deleted its replica',
  ]);
});
