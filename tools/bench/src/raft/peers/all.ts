import { libraft } from './libraft.ts';

/** The put-only peers, by their names in the table. */
export const putPeers = { libraft };
export type PutPeerName = keyof typeof putPeers;
export const putPeerNames = Object.keys(putPeers) as PutPeerName[];
export const isPutPeer = (name: string): name is PutPeerName => Object.hasOwn(putPeers, name);
