/**
 * Lets a cluster that has nothing to lose start over, after a majority of its voters has restarted without a data directory.
 *
 * Restarted voters cannot vote until a leader readmits them, so the survivors would keep a log that can never commit again. A survivor
 * therefore polls every known member. If all respond, the quorum is lost, and none has seen the cluster used, it tells them to start over.
 * Each member then discards its Raft logs, which is the same as a restart. The new cluster comes from an ordinary bootstrap, which waits
 * until no log is left.
 *
 * The restarted voters take part too, because the last leader of any Raft group may have sent them entries.
 *
 * What only the restarted voters had received is lost with them, as it would be after a restart of all nodes.
 */
import type { MemberUsage } from '../../network/messaging/control-schemas.ts';
import { holdsLog, type Peer } from './survey.ts';

/** The responses of all known members, and the state of this node after the last of them. */
export interface Census {
  readonly nodeId: string;
  /** The voters in the local log: two sets in a joint configuration. */
  readonly voterSets: readonly (readonly string[])[];
  /** By node ID, this node included. */
  readonly members: Readonly<Record<string, MemberUsage>>;
}

export const hasNothingToLose = ({ isLeader, isUsed, mayStartOver }: MemberUsage): boolean =>
  mayStartOver && !isLeader && !isUsed;

/** Whether the local log can never commit again, and no member has anything to lose with it. */
export function isLostAndUnused({ nodeId, voterSets, members }: Census): boolean {
  const all = Object.values(members);
  const { logId } = members[nodeId] as MemberUsage;
  // A node with a different log ID reports on a different cluster.
  const related = all.filter((member) => member.logId === logId || member.logId === null);
  const canVote = (id: string): boolean => members[id]?.canVote === true && members[id].logId === logId;
  // The last node of a cluster that is being shut down has no reason to start over.
  const isLost = (voters: readonly string[]): boolean =>
    2 * voters.filter(canVote).length <= voters.length && 2 * all.length > voters.length;
  return (
    all.every(({ mayStartOver, knowsOthers }) => mayStartOver && !knowsOthers) &&
    related.every(hasNothingToLose) &&
    voterSets.some(isLost)
  );
}

/** The other nodes that must respond: the voters and all nodes in gossip, except those that are gone with their memory. */
export function knownMembers(peers: readonly Peer[], voters: readonly string[] = []): readonly string[] {
  const gone = new Set(peers.flatMap((peer) => (peer.state === 'left' && !holdsLog(peer) ? peer.id : [])));
  return [...new Set([...peers.map(({ id }) => id), ...voters])].filter((id) => !gone.has(id));
}
