import type { ClusterError } from '@cluster/core';
import { formatDuration } from '@cluster/core/support';
import { describeDiskProblem, type DiskProblem } from '../../../base/disk-problem.ts';
import type { ArchiveStatus } from '../../../recovery/archive/node-archive.ts';
import type { LogStatus } from '../../../replication/ports.ts';
import { failure, type HealthCheck } from './check.ts';

export interface StorageInput {
  readonly diskProblems: readonly DiskProblem[];
  /** Why the database rejects writes. */
  readonly writeObstacle: ClusterError | null | undefined;
  /** The Raft groups of data at this node, by database name. */
  readonly groups: readonly { readonly name: string; readonly status: LogStatus }[];
  /** The corrupt parts of this node's replicas. Each makes the node unready, unless `isRequired` is false. */
  readonly corruption: readonly { readonly error: ClusterError; readonly isRequired?: boolean }[];
  /** The databases whose replica has diverged, while no majority agrees on their contents. */
  readonly unconfirmed: readonly string[];
  /** The replicas of placed shards that have forked from their shard, or were set aside for lack of a proof that they have not. */
  readonly forkProblems?: readonly string[];
  /** Null without continuous backup. */
  readonly archive: ArchiveStatus | null;
}

/** A paused database still serves reads, and `replica` fails once it lags. */
export function diskChecks({ diskProblems, writeObstacle }: StorageInput): HealthCheck[] {
  // The obstacle already says why writes are rejected.
  const waiting = diskProblems.filter(({ task }) => task !== 'writes' || !writeObstacle);
  const details = [...waiting.map(describeDiskProblem), writeObstacle?.message ?? []].flat();
  const isRequired = diskProblems.some(({ task }) => task === 'log');
  return details.length === 0 ? [] : failure('disk', details.join(' '), isRequired);
}

/** A single failure is retried without a report, unless writes wait for it. */
export function snapshotChecks({ groups }: StorageInput): HealthCheck[] {
  return groups.flatMap(({ name, status }): HealthCheck[] => {
    const { awaitsJump, snapshotFailures, snapshotStall: stall } = status;
    const { count = 0, reason = '' } = snapshotFailures ?? {};
    if (stall === undefined && count < (awaitsJump ? 1 : 2)) return [];
    const effect = awaitsJump
      ? 'its restored Raft log accepts no writes'
      : 'its Raft log may grow, and replicas may not catch up';
    const detail =
      stall === undefined
        ? `snapshots or flushes of ${name} fail (${count} in a row), so ${effect}: ${reason}`
        : `the state machine of ${name} has made no progress in ${stall.call} for ${formatDuration(stall.idleMs, 's')}, so ${effect}: restart this node if the call hangs`;
    return failure('snapshots', detail, awaitsJump);
  });
}

/** The node stays ready: it passes the calls for such a shard to its other hosts. */
export const forkChecks = ({ forkProblems = [] }: StorageInput): HealthCheck[] =>
  failure('forks', forkProblems.join('; ') || null, false);

export const integrityChecks = ({ corruption, unconfirmed }: StorageInput): HealthCheck[] => [
  ...corruption.flatMap(({ error, isRequired = true }) =>
    failure('integrity', `${error.message} ${error.advice}`, isRequired),
  ),
  ...unconfirmed.flatMap((name) =>
    failure(
      'integrity',
      `the replicas of ${name} have diverged, and no majority agrees: compare them, and restart the wrong ones with empty data directories, one at a time`,
      true,
    ),
  ),
];

const staleIntervals = 12;
/** A leader election must not fail the check, however short the interval is. */
const staleMsMin = 10_000;
const incomplete =
  'the backup store lacks a point that was uploaded. Check that all voters use the same store, and run `cluster backup verify`. This warning ends after an hour.';

/** The detail omits the age, so that all nodes share one line of the status. */
export function backupChecks({ archive }: StorageInput): HealthCheck[] {
  const limitMs = Math.max(staleMsMin, staleIntervals * (archive?.everyMs ?? 0));
  if (archive === null) return [];
  if (archive.ageMs <= limitMs)
    return archive.isIncomplete === true ? failure('backups', incomplete, false) : [];
  const cause =
    archive.problem ??
    `An upload of ${archive.uploader ?? 'the leader'} has not finished. Check that node's connection to the backup store, or wait for a large base backup.`;
  return failure('backups', `no new restore point for over ${formatDuration(limitMs, 's')}: ${cause}`, false);
}
