/**
 * Which sets of members are a quorum.
 *
 * A strategy that counts grants is a predicate over sets of granting members. Any two sets that satisfy it share a member. That member does
 * not grant to both sides, so two sides never hold quorum at the same time.
 */
export type Strategy =
  | 'lease-majority'
  | 'roster-majority'
  | 'static-quorum'
  | 'keep-oldest'
  | 'down-all'
  | 'keep-majority';

/** What the strategy relies on: grants of the members, a coordinator's lease, or only the view of gossip. */
export type Evidence = 'grants' | 'lease' | 'view';

export const evidenceOf = (strategy: Strategy): Evidence =>
  strategy === 'lease-majority' ? 'lease' : strategy === 'keep-majority' ? 'view' : 'grants';

export interface QuorumRule {
  readonly strategy: Strategy;
  readonly staticQuorum: number;
  /** keep-oldest: if the oldest member is alone on its side, the other side stays active instead. */
  readonly downIfAlone: boolean;
}

export const majorityOf = (size: number): number => Math.floor(size / 2) + 1;

/** With more members than this, two sides could each have the quorum of static-quorum. */
export const staticMembersMax = (quorum: number): number => 2 * quorum - 1;

/**
 * Why this rule rejects a change of the roster by one member; null when it does not. Quorums of consecutive rosters must share a
 * member. Majorities do, and so do static quorums within their bound. Under keep-oldest they may not: the oldest member and a
 * newcomer are a quorum of the new roster, all members but the oldest are one of the old roster, and these two share no member.
 */
export function changeObjection(
  { strategy, staticQuorum }: QuorumRule,
  size: number,
  type: 'add' | 'remove',
): string | null {
  if (strategy === 'keep-oldest') return 'keep-oldest needs a roster that does not change';
  if (strategy !== 'static-quorum') return null;
  if (type === 'add' && size >= staticMembersMax(staticQuorum))
    return `static-quorum ${staticQuorum} allows ${staticMembersMax(staticQuorum)} members`;
  return type === 'remove' && size <= staticQuorum
    ? `static-quorum ${staticQuorum} needs as many members`
    : null;
}

/** Whether the members of the roster for which `counts` is true are a quorum. Other nodes never count. */
export function isQuorum(
  rule: QuorumRule,
  members: readonly string[],
  counts: (name: string) => boolean,
): boolean {
  const size = members.length;
  const count = members.reduce((sum, name) => sum + (counts(name) ? 1 : 0), 0);
  switch (rule.strategy) {
    case 'static-quorum':
      return size <= staticMembersMax(rule.staticQuorum) && count >= rule.staticQuorum;
    case 'keep-oldest': {
      const [oldest] = members;
      if (oldest === undefined) return false;
      if (!rule.downIfAlone || size === 1) return counts(oldest);
      return counts(oldest) ? count >= 2 : count === size - 1;
    }
    case 'down-all':
      return size > 0 && count === size;
    case 'roster-majority':
    case 'keep-majority':
    case 'lease-majority':
      return count >= majorityOf(size);
  }
}

/**
 * keep-majority is best effort: members' views differ, and in about one of twenty simulated runs, both sides held quorum for a
 * while. It counts the members last known. In an even split, the side with the lowest name stays active.
 */
export function isMajorityOrTieWinner(known: readonly string[], counts: (name: string) => boolean): boolean {
  const count = known.reduce((sum, name) => sum + (counts(name) ? 1 : 0), 0);
  if (count * 2 !== known.length) return count * 2 > known.length;
  const lowest = known.toSorted()[0];
  return lowest !== undefined && counts(lowest);
}
