/** What a node must remember across a restart, as changes of its stored bootstrap state. */
import { isForeign, type LogReport } from './precedence.ts';
import { isIn, type StateName } from './states.ts';
import { type BootstrapState, holdsLog, type Peer, type Situation, votersOf } from './survey.ts';

export type StateChange = Partial<BootstrapState>;

export const isChange = (stored: BootstrapState, change: StateChange): boolean =>
  JSON.stringify({ ...stored, ...change }) !== JSON.stringify(stored);

export const addHolders = ({ holders }: BootstrapState, added: readonly string[]): StateChange => ({
  holders: [...new Set([...holders, ...added])],
});

/**
 * Drops remembered holders that certainly hold no log, and notes what this node must remember about its cluster.
 * `source`: for a node without a log, a live voter of the cluster that it follows.
 */
export function reviewMemory(
  state: StateName,
  situation: Situation,
): { readonly changes: readonly StateChange[]; readonly source?: Peer | undefined } {
  const { log, peers, stored } = situation;
  const changes: StateChange[] = log?.usage === 'some' && log.content === 'none' ? [{ hasServed: true }] : [];
  if (isIn(state, 'member')) changes.push({ holders: [], voters: undefined });
  if (isIn(state, 'member') || isIn(state, 'waiting')) changes.push({ isRestored: undefined });
  if (!isIn(state, 'waiting')) return { changes };
  const ids = votersOf(situation);
  const voters = peers.filter(({ id }) => ids.includes(id));
  const source = voters.find((peer) => peer.state === 'alive');
  if (source?.claim?.type === 'kept' && source.claim.log !== null) {
    const durable = voters.filter(({ claim }) => claim?.type !== 'kept' || claim.isStored);
    changes.push({ voters: durable.map(({ id }) => id).toSorted() });
  }
  const isNone = (peer: Peer): boolean =>
    !holdsLog(peer) && (peer.state === 'left' || (peer.state === 'alive' && source !== undefined));
  const none = new Set(peers.filter(isNone).map(({ id }) => id));
  return { changes: [...changes, { holders: stored.holders.filter((id) => !none.has(id)) }], source };
}

/** Adds the voters of a cluster that takes precedence to the fence, or drops a peer that is no longer one of them. */
export function reviewFence({ fencedBy }: BootstrapState, ours: LogReport, theirs: LogReport): StateChange {
  const { claim, nodeId, voters } = theirs;
  const isUndetermined = claim.type === 'opening' || (claim.type === 'kept' && claim.log === null);
  if (isUndetermined || (ours.claim.type === 'fenced' && ours.claim.log === null)) return {};
  const isWinner = claim.type === 'kept' && isForeign(ours.claim, claim);
  const winners = [nodeId, ...voters.filter((id) => !ours.voters.includes(id))];
  return {
    fencedBy: isWinner ? [...new Set([...fencedBy, ...winners])] : fencedBy.filter((id) => id !== nodeId),
  };
}
