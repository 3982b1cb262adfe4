/**
 * The rule by which exactly one log survives where nodes meet that each have one. Every node applies it by itself, to what the others say
 * about their logs.
 *
 * - A log in which something was written is kept. So is one whose voters somebody has named.
 * - An empty log gives way to a kept one. Of two empty logs, that of a node stays which was joined and has joined nobody. If both have, that of
 *   the smaller name stays.
 * - Where no node has a log, the one with the smallest name begins it.
 *
 * So nodes give up their logs only for a kept one, which stays, or for one that comes before their own in an order that does not change. They
 * cannot do that in a circle: one log is left.
 */
import type { LogClaim } from './log-claim.ts';

/** Another member. */
export interface Peer {
  readonly id: string;
  /** `alive` also while it is only suspected to be down. */
  readonly state: 'alive' | 'dead' | 'left';
  readonly claim: LogClaim;
}

export interface Situation {
  readonly nodeId: string;
  readonly claim: LogClaim;
  readonly peers: readonly Peer[];
  /** This node was not told to look for others. */
  readonly mayBeginAlone: boolean;
}

/** What the rule says to one node. */
export type Verdict =
  /** The log of this node stays. These others have empty ones, and are about to give them up. */
  | { readonly type: 'keep'; readonly rivals: readonly string[] }
  /** The empty log of this node gives way to that of the other node. */
  | { readonly type: 'giveUp'; readonly to: string }
  /** Nobody has a log, and this node is the one that begins it. */
  | { readonly type: 'begin' }
  /** This node holds no log. These nodes do, or are to begin one. Empty: it knows of none. */
  | { readonly type: 'wait'; readonly for: readonly string[] };

/**
 * Whether the node holds a log that counts. One that was kept counts while its node is down, because it may come back with the data. Only the
 * data of a node that has left, and had it in memory, is certainly gone.
 */
const holdsLog = ({ state, claim }: Peer): boolean =>
  claim.type === 'kept' ? state !== 'left' || claim.isStored : claim.type === 'empty' && state === 'alive';

/** Applies the rule to what one node knows. */
export function judge({ nodeId, claim, peers, mayBeginAlone }: Situation): Verdict {
  const holders = peers.filter(holdsLog);
  switch (claim.type) {
    case 'kept':
      return { type: 'keep', rivals: [] };
    case 'empty': {
      const kept = holders.filter(isStrong);
      const before = holders.filter((peer) => comesBefore(peer, { id: nodeId, claim }));
      const [to] = [...namesOf(kept), ...namesOf(before)];
      if (to !== undefined) return { type: 'giveUp', to };
      return { type: 'keep', rivals: namesOf(holders.filter((peer) => peer.claim.type === 'empty')) };
    }
    case 'none':
      return { type: 'wait', for: namesOf(holders) };
    case 'waiting': {
      if (holders.length > 0) return { type: 'wait', for: namesOf(holders) };
      const [first] = namesOf(
        peers.filter((peer) => peer.state === 'alive' && peer.claim.type === 'waiting'),
      );
      if (first !== undefined && first < nodeId) return { type: 'wait', for: [first] };
      return peers.length > 0 || mayBeginAlone ? { type: 'begin' } : { type: 'wait', for: [] };
    }
  }
}

/**
 * Whether an empty log gives way to that of the peer. Not to one in the memory of a dead node: whoever starts a new node then wants to go on
 * without the old data.
 */
const isStrong = ({ state, claim }: Peer): boolean =>
  claim.type === 'kept' && (state === 'alive' || claim.isStored);

/** The order of empty logs. */
function comesBefore(peer: Pick<Peer, 'id' | 'claim'>, own: Pick<Peer, 'id' | 'claim'>): boolean {
  if (peer.claim.type !== 'empty' || own.claim.type !== 'empty') return false;
  if (peer.claim.hasJoined !== own.claim.hasJoined) return own.claim.hasJoined;
  return peer.id < own.id;
}

const namesOf = (peers: readonly Peer[]): readonly string[] => peers.map(({ id }) => id).toSorted();

/** The members whose log is another one than that of this node, where both are kept: nobody can put them together. */
export function foreignMembersTo(claim: LogClaim, peers: readonly Peer[]): readonly string[] {
  if (claim.type !== 'kept' || claim.log === null) return [];
  const { log } = claim;
  const isOther = ({ claim: other }: Peer): boolean =>
    other.type === 'kept' && other.log !== null && other.log !== log;
  return peers.filter((peer) => peer.state === 'alive' && isOther(peer)).map(({ id }) => id);
}

/** The voters of the log that counts, for a node that holds none. Where there are several logs, all such nodes take the same. */
export function holdersOf(peers: readonly Peer[]): readonly string[] {
  const holders = peers
    .filter(holdsLog)
    .toSorted(
      (a, b) => rank(a) - rank(b) || (comesBefore(a, b) || (!comesBefore(b, a) && a.id < b.id) ? -1 : 1),
    );
  const [first] = holders;
  if (first === undefined) return [];
  if (first.claim.type !== 'kept') return [first.id];
  const { log } = first.claim;
  return holders.flatMap(({ id, claim }) => (claim.type === 'kept' && claim.log === log ? [id] : []));
}

/** Those that are alive come first, and a log with data before an empty one. */
const rank = ({ state, claim }: Peer): number =>
  (state === 'alive' ? 0 : 2) + (claim.type === 'kept' ? 0 : 1);
