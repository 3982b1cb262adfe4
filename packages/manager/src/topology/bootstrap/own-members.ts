/**
 * Which members a node may recommend to its clients. When two clusters meet, both accept writes until one is fenced. A client that was
 * told of the other cluster's voters would fail over to them, and lose the writes that they have acknowledged.
 */
import { tagNames } from '../../network/membership/node-info.ts';
import type { MemberView } from '../../network/membership/ports.ts';
import { decodeClaim, type LogClaim } from './log-claim.ts';
import { logIdOf } from './precedence.ts';

type Member = Pick<MemberView, 'id' | 'tags'>;

/** A node announces no claim while it starts, or if its metadata fills the packet. */
const claimOf = (member: Member | undefined): LogClaim =>
  decodeClaim(member?.tags[tagNames.log]) ?? { type: 'none' };

/** Leaves out the members that have a Raft log, unless it is known to be that of this node's cluster. */
export function ownMembers<M extends Member>(nodeId: string, alive: readonly M[]): readonly M[] {
  const own = claimOf(alive.find(({ id }) => id === nodeId));
  // Its clients must find the cluster that has won.
  if (own.type === 'fenced') return alive;
  const working = logIdOf(own) === null ? alive.map(claimOf).filter(({ type }) => type === 'kept') : [own];
  const logIds = new Set(working.flatMap((claim) => logIdOf(claim) ?? []));
  // Gossip does not tell a gateway which of two working clusters is its own, and a client forgets the nodes that are left out.
  if (logIds.size !== 1) return alive;
  const [logId] = logIds;
  return alive.filter((member) => {
    const claim = claimOf(member);
    return (
      member.id === nodeId || claim.type === 'none' || claim.type === 'waiting' || logIdOf(claim) === logId
    );
  });
}
