import { expect, it } from 'vitest';
import { shareableCheck } from '../../src/node/shareable-check.ts';

it.each([
  [
    'log: the log of main has failed: RAFT_STATE_MACHINE_FAILED: no user: ann',
    'log: the log of main has failed: RAFT_STATE_MACHINE_FAILED',
  ],
  [
    'participants: east cannot list its prepared transactions: Key (card)=(4111)\nexists',
    'participants: east cannot list its prepared transactions',
  ],
  ['log: the Raft log is open', 'log: the Raft log is open'],
  ['disk: cannot write: the disk is full', 'disk: cannot write: the disk is full'],
])('a check that others can read quotes no error of the application: %s', (text, shown) => {
  expect(shareableCheck(text)).toBe(shown);
});
