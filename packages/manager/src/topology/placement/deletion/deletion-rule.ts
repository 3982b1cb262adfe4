/**
 * The conditions under which the leader of a shard lets a host delete its stopped replica.
 *
 * That the configuration omits the host is not enough. The leader may be deposed, of another generation, or started from an older copy of
 * its disk, and its voters may have been wiped. The host's replica could then be the best one that is left.
 *
 * Indexes and terms cannot tell a fork from the shard, so the host also needs a proof of descent: `replication/lineage/descent.ts`.
 */
import type { DeletionRequest } from '../../../network/messaging/deletion-schemas.ts';
import type { LogStatus } from '../../../replication/ports.ts';

export const refusals = {
  noLeader: 'no leader of the shard responds',
  listed: 'this node is in the configuration of the shard',
  reconfiguring: 'the configuration of the shard is changing',
  unconfirmed: 'the main group has not confirmed the catalogue',
  unplaced: 'the shards are not placed',
  otherGeneration: 'the log ID of the leader is not the one in the catalogue',
  otherLog: 'the replica does not have the log ID of the leader',
  ahead: 'the replica has newer entries than the leader',
  unproved: 'the leader has not proved that it has the committed entries of the replica',
  fewVoters: 'too few healthy voters have caught up',
  higherTerm: 'the replica has a higher term than the leader',
} as const;

export type Refusal = keyof typeof refusals;

export type LeaderStatus = Pick<
  LogStatus,
  | 'commitIndex'
  | 'learners'
  | 'log'
  | 'membersIndex'
  | 'outgoing'
  | 'readmitting'
  | 'role'
  | 'term'
  | 'voters'
>;

export interface DeletionEvidence {
  readonly host: string;
  readonly replica: DeletionRequest['replica'];
  /** When the request arrived. */
  readonly before: LeaderStatus;
  /** After the barrier, and after all other evidence was gathered. */
  readonly after: LeaderStatus;
  /** After a read barrier of the main group; null if that has failed. */
  readonly catalogue: { readonly replicas: number | null; readonly log: string | null } | null;
  /** The nodes that have applied the barrier to a healthy replica. */
  readonly applied: readonly string[];
}

/** The part of the rule that needs no messages. */
export function configurationRefusal(host: string, status: LeaderStatus): Refusal | null {
  const { commitIndex, learners, membersIndex, outgoing, role, voters } = status;
  if (role !== 'leader') return 'noLeader';
  if ([...voters, ...outgoing, ...learners].includes(host)) return 'listed';
  return membersIndex > commitIndex || outgoing.length > 0 ? 'reconfiguring' : null;
}

export function verdictOn(evidence: DeletionEvidence): Refusal | 'confirmed' {
  const { host, replica, before, after, catalogue, applied } = evidence;
  const refusal = configurationRefusal(host, before) ?? configurationRefusal(host, after);
  if (refusal !== null) return refusal;
  if (after.term !== before.term || after.log !== before.log) return 'noLeader';
  if (after.membersIndex !== before.membersIndex) return 'reconfiguring';
  // Also for an empty replica: only the catalogue tells whose configuration is the shard's.
  if (catalogue === null) return 'unconfirmed';
  if (catalogue.replicas === null) return 'unplaced';
  if (catalogue.log === null || catalogue.log !== after.log) return 'otherGeneration';
  if (replica.isEmpty) return 'confirmed';
  // A restored replica that has never had a leader holds only the entries with which the leader's log began.
  const isOfOrigin =
    replica.log === null && replica.origin !== undefined && catalogue.log.startsWith(replica.origin);
  if (replica.log !== after.log && !isOfOrigin) return 'otherLog';
  // The barrier itself must not count towards the host's commit index.
  if (replica.commitIndex > before.commitIndex || replica.lastTerm > before.term) return 'ahead';
  const healthy = after.voters.filter((id) => applied.includes(id) && !after.readmitting.includes(id));
  if (healthy.length < catalogue.replicas) return 'fewVoters';
  return replica.term > before.term ? 'higherTerm' : 'confirmed';
}

/**
 * Stands in for the proof of descent where 0.8, which records no epochs, leads or has written the replica. Either the replica's own history
 * has taken its vote, so that other hosts have that history, or a majority of its voters follow the leader, which is all that Raft
 * itself relies on.
 */
export const continuesConfiguration = (
  host: string,
  ownVoters: readonly string[],
  leaderVoters: readonly string[],
): boolean =>
  !ownVoters.includes(host) ||
  2 * ownVoters.filter((id) => leaderVoters.includes(id)).length > ownVoters.length;
