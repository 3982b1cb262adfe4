import type { FlushPurpose } from '@cluster/raft/internal';
import type { NemesisOptions } from '@cluster/sim';
import { describe, expect, test } from 'vitest';
import type { Mutant } from '../src/index.ts';
import { bundledWorlds } from './bundled-worlds.ts';
import { hunt } from './hunt.ts';

const {
  acknowledgedBeforeFlush,
  appliedEvicted,
  backlogKept,
  damageForgotten,
  followerReadBeforeCommit,
  followerReadWithoutMajority,
  foreignMemberBelieved,
  inForceAtCommit,
  learnerCounted,
  leaseTrustedAcrossPause,
  incompleteLogUnreported,
  leftOutForEver,
  leftOutUntold,
  lossTakenForTornWrite,
  lostVoteIgnored,
  machineMutants,
  notingFlushes,
  olderCopyTrusted,
  oldTermsCounted,
  raftWorldWith,
  readBackUnverified,
  readWithoutQuorum,
  registersCached,
  restUnbroken,
  secondChangeWhileOpen,
  sessionsLeftOut,
  singleMajorityInJoint,
  snapshotRemoved,
  stagedVoterDemoted,
  voteNotPersisted,
  wipedVoterVotes,
  withoutFlush,
} = await bundledWorlds();

// These show only when several segments are removed together, a frame is torn over one of the same length, or a file is corrupted
// after a power cut: the log's own tests find them.
const rare = ['removedName', 'spareZeros', 'allocation', 'highWaterMark'] as const;

/** Every purpose the log flushes for, and the seeds among which its absence must be found. */
const purposes: Readonly<Record<Exclude<FlushPurpose, (typeof rare)[number]>, readonly [number, number]>> = {
  commit: [1, 5],
  segmentName: [5, 10],
  folderName: [1, 5],
  recoveredFrame: [4, 40],
  recoveredNames: [37, 150],
  snapshotData: [5, 40],
  snapshotName: [14, 100],
};
// A missing flush shows in crashes during disk writes, and in crashes during recovery from them.
const weights = { crashTwice: 25, crashAtDisk: 10 };

// A stale read shows at a partitioned node that still considers itself the leader.
const partitions = { partition: 20 };

/** @param wanted the invariant that has to find the bug. Default: any. */
function find(
  mutant: Mutant,
  last: number,
  faults: NemesisOptions['weights'] = weights,
  first = 1,
  wanted?: string,
  losesStorage = false,
): ReturnType<typeof hunt> {
  return hunt(raftWorldWith(mutant, faults, { losesStorage }), { first, last, invariant: wanted });
}

describe('planted bugs are found', () => {
  test.each(Object.entries(purposes) as [FlushPurpose, readonly [number, number]][])(
    'a log that does not flush for %s, among the seeds %j',
    (purpose, [first, last]) => {
      expect(find(withoutFlush(purpose), last, weights, first)).not.toBeNull();
    },
    120_000,
  );

  test('a vote that is not persisted', () => {
    expect(find(voteNotPersisted, 5)).not.toBeNull();
  });

  test('a write that is acknowledged before its flush', () => {
    expect(find(acknowledgedBeforeFlush, 5)).not.toBeNull();
  });

  test('entries that are read back without their checksum', () => {
    expect(find(readBackUnverified, 10, weights, 1, 'log matching')).not.toBeNull();
  });

  test.each([
    [appliedEvicted, 'applied entries stay in memory'],
    [backlogKept, 'a backlog leaves memory'],
  ])('$name', (mutant, invariant) => {
    expect(find(mutant, 15, weights, 1, invariant)).toMatchObject({ invariant });
  });

  test('a corrupt log that is treated as empty', () => {
    expect(find(damageForgotten, 20, {})).toMatchObject({ invariant: 'what is durable survives a restart' });
  });

  test.each([
    [lossTakenForTornWrite, 'what is durable survives a restart'],
    [lostVoteIgnored, 'what is durable survives a restart'],
    [incompleteLogUnreported, 'leader completeness'],
    [machineMutants.truncatedNodeVotes, 'leader completeness'],
  ])(
    '$name',
    (mutant, invariant) => {
      expect(find(mutant, 60, {}, 1, invariant)).toMatchObject({ invariant });
    },
    120_000,
  );

  test('4.2.1: a learner that is counted as a voter', () => {
    expect(find(learnerCounted, 10)).toMatchObject({ invariant: 'committed is durable' });
  });

  test('4.1: a configuration that takes effect on commit instead of on append', () => {
    expect(find(inForceAtCommit, 10, {})).toMatchObject({ invariant: 'committed is durable' });
  });

  test('4.1: a membership change that starts while the previous one is pending', () => {
    expect(find(secondChangeWhileOpen, 10, {})).not.toBeNull();
  });

  test('4.2.1: a voter that loses its vote when it is staged again', () => {
    const invariant = 'a repeated change alters nothing';
    expect(find(stagedVoterDemoted, 10, {}, 1, invariant)).toMatchObject({ invariant });
  });

  test('4.3: a joint configuration in which the new voters decide alone', () => {
    // They commit alone, and they elect alone: whichever comes first.
    expect(find(singleMajorityInJoint, 30, {})?.invariant).toMatch(
      /^committed is durable$|^nobody can be elected without what is committed$/,
    );
  });

  test('4.2.3: a removed node that is never notified', () => {
    expect(find(leftOutUntold, 80, weights, 66)).toMatchObject({
      invariant: 'a removed member does not campaign',
    });
  });

  test('4.2.3: a removed node that is silent though it was added again', () => {
    expect(find(leftOutForEver, 90, weights, 69)).toMatchObject({ invariant: 'every voter may stand' });
  });

  test('3.6.2: entries of earlier terms that are committed by counting replicas', () => {
    expect(find(oldTermsCounted, 20, {})).toMatchObject({
      invariant: 'a leader commits with an entry of its own term',
    });
  });

  test('a snapshot without the sessions', () => {
    const wanted = 'results are equal everywhere';
    expect(find(sessionsLeftOut, 40, weights, 1, wanted)).toMatchObject({ invariant: wanted });
  });

  test('a snapshot that is removed while the log starts after it', () => {
    expect(find(snapshotRemoved, 12)).toMatchObject({ invariant: 'a crash is not taken for corruption' });
  });

  test('a read that is served without a round of messages', () => {
    expect(find(readWithoutQuorum, 60, partitions)).toMatchObject({
      invariant: 'a read never misses what was observed before it',
    });
  });

  test.each([followerReadBeforeCommit, followerReadWithoutMajority])(
    '6.4: $name',
    (mutant) => {
      const invariant = 'a read never misses what was observed before it';
      expect(find(mutant, 400, partitions, 1, invariant)).toMatchObject({ invariant });
    },
    120_000,
  );

  test('quiescence that only one node ends', () => {
    expect(find(restUnbroken, 12, {}, 4)).toMatchObject({
      invariant: 'a silent leader is replaced when it is needed',
    });
  });

  test('a state machine that returns stale register values', () => {
    expect(find(registersCached, 5)).toMatchObject({ invariant: 'linearizable' });
  });

  test('6.4.1: a lease that is trusted across a pause', () => {
    // A stale read that knew of no pause either may come first.
    const invariant = 'a read never misses what was observed before it';
    expect(find(leaseTrustedAcrossPause, 200, {}, 1, invariant)).not.toBeNull();
  }, 120_000);

  test.each([
    [wipedVoterVotes, 'a voter keeps its storage', 1],
    [olderCopyTrusted, 'a voter keeps its storage', 1],
    [foreignMemberBelieved, 'exactly once', 6],
  ])('$name', (mutant, invariant, first) => {
    expect(find(mutant, first + 60, {}, first, invariant, true)).toMatchObject({ invariant });
  });

  test.each([
    ['staleNodeCampaigns', 'a voter keeps its storage', 35, true],
    ['demotionForgotten', 'whoever lost its storage counts again', 1, true],
    ['peersNotWoken', 'a silent leader is replaced when it is needed', 4, false],
    ['leaderNotWoken', 'a quiescent leader with a majority stays', 4, false],
    ['keepalivesDropped', 'a leader that falls silent after a write is replaced in time', 4, false],
  ] as const)(
    'a broken machine: %s',
    (name, invariant, first, losesStorage) => {
      expect(find(machineMutants[name], first + 100, {}, first, invariant, losesStorage)).toMatchObject({
        invariant,
      });
    },
    120_000,
  );

  test('and nothing is found without a planted bug, though every flush has a purpose listed here', () => {
    const noted = new Set<FlushPurpose>();
    expect(find(notingFlushes(noted), 40)).toBeNull();
    expect([...noted].sort()).toEqual([...Object.keys(purposes), ...rare].sort());
  });
});
