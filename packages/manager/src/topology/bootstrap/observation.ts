/**
 * What bootstrap reads from gossip, Raft and the joins. The core is given only the changes, so that a trace step stays small in a large
 * cluster.
 */
import { plainDifference, plainEqual } from '@cluster/core/support';
import type { Peer, Situation } from './survey.ts';

type Facts = Pick<Situation, 'log' | 'hasJoined' | 'hasAskedSeeds' | 'isAlone' | 'isJoining'>;
export type Observation = Facts & Pick<Situation, 'peers'>;

/** A new or changed peer, or a slice of the previous list. The order of the peers decides whom a node asks first. */
type PeerEdit = Peer | [start: number, end: number];
export type ObservationChange = Partial<Facts> & { readonly peers?: readonly PeerEdit[] };

export function changeBetween(before: Observation, after: Observation): ObservationChange {
  const change: ObservationChange = plainDifference(before, after);
  if (change.peers === undefined) return change;
  const indexes = new Map(before.peers.map(({ id }, at) => [id, at]));
  const peers: PeerEdit[] = [];
  for (const peer of after.peers) {
    const [at, last] = [indexes.get(peer.id), peers.at(-1)];
    if (at === undefined || !plainEqual(before.peers[at], peer)) peers.push(peer);
    else if (Array.isArray(last) && last[1] === at) last[1]++;
    else peers.push([at, at + 1]);
  }
  return { ...change, peers };
}

export function withChange(before: Observation, change: ObservationChange): Observation {
  const parts = change.peers?.map((edit) => (Array.isArray(edit) ? before.peers.slice(...edit) : edit));
  return {
    ...before,
    ...change,
    peers: parts === undefined ? before.peers : ([] as Peer[]).concat(...parts),
  };
}
