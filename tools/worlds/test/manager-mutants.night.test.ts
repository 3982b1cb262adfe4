import { describe, expect, test } from 'vitest';
import { bundledWorlds } from './bundled-worlds.ts';
import { hunt } from './hunt.ts';

const { claimsMutants, leasesMutants, managerWorldWith, sessionsMutants, transactionsMutants } =
  await bundledWorlds();
const {
  heartbeatCountsFromAnswer,
  heartbeatsAnsweredUnread,
  endingLeaseIsConfirmed,
  newControllerEndsAtOnce,
  slowResponses,
} = leasesMutants;
const { lapseIgnored } = claimsMutants;
const {
  answersAlone,
  answersLeftBehind,
  answersWithoutCopy,
  eventsLeftBehind,
  firstCallWithoutEpoch,
  homesIgnored,
  leaseIgnored,
  olderStateReplacesNewer,
  replacedAtOnce,
} = sessionsMutants;
const {
  abortRemovedAlone,
  acknowledgedTooEarly,
  commitWithoutLease,
  decisionReadFirst,
  recordsUnnamed,
  resultsKept,
  strayCommitsKept,
  votedTooEarly,
} = transactionsMutants;

/** More are tried only when the world draws differently than on the day on which `first` was noted. */
const seedsMax = 100;

const counted = ['no lease ends while its holder counts on it'];
const told = ['what a session has told stays true'];
const heard = ['a listener hears each event once and in order', 'nothing is in doubt or orphaned after calm'];
/** A transaction with two different outcomes may violate any of these first. */
const halved = [
  'a commit says that every yes is durable',
  'a transaction ends alike everywhere',
  'what a client was told stays true',
];

describe('planted bugs are found', () => {
  test.each([
    { mutant: heartbeatCountsFromAnswer, first: 1, invariants: counted },
    { mutant: newControllerEndsAtOnce, first: 1, invariants: counted },
    { mutant: endingLeaseIsConfirmed, first: 3, invariants: counted },
    { mutant: heartbeatsAnsweredUnread, first: 122, invariants: counted },
    { mutant: lapseIgnored, first: 20, invariants: ['a name has one holder'] },
    { mutant: answersWithoutCopy, first: 30, invariants: told },
    { mutant: answersAlone, first: 119, invariants: ['a single fault loses no answered request'] },
    { mutant: answersLeftBehind, first: 1, invariants: [...told, ...heard] },
    { mutant: leaseIgnored, first: 8, invariants: ['one node at most serves a slot'] },
    { mutant: firstCallWithoutEpoch, first: 8, invariants: told },
    { mutant: olderStateReplacesNewer(), first: 1, invariants: told },
    { mutant: homesIgnored, first: 1, invariants: ['nothing is in doubt or orphaned after calm'] },
    { mutant: eventsLeftBehind, first: 1, invariants: heard },
    { mutant: replacedAtOnce, first: 10, invariants: ['a single fault loses no answered request'] },
    { mutant: decisionReadFirst, first: 223, invariants: halved },
    { mutant: commitWithoutLease, first: 1, invariants: halved },
    { mutant: strayCommitsKept, first: 4, invariants: ['nothing is in doubt or orphaned after calm'] },
    { mutant: abortRemovedAlone, first: 62, invariants: halved },
    { mutant: votedTooEarly, first: 2, invariants: halved },
    { mutant: acknowledgedTooEarly, first: 4, invariants: halved },
    { mutant: recordsUnnamed, first: 1, invariants: ['what another cluster has prepared is left alone'] },
    { mutant: resultsKept, first: 1, invariants: ['a program has seen what it commits'] },
  ])(
    '$mutant.name',
    ({ mutant, first, invariants }) => {
      expect(invariants).toContain(
        hunt(managerWorldWith(mutant), { first, last: first + seedsMax })?.invariant,
      );
    },
    60_000,
  );

  test('and slow responses alone break nothing', () => {
    expect(hunt(managerWorldWith(slowResponses), { last: 10 })).toBeNull();
  });
});
