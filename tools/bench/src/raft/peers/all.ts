import { libraft } from './libraft.ts';
import { tarantool } from './tarantool.ts';
import { zookeeper } from './zookeeper.ts';

/** The peers that only take puts, by their names in the table. */
export const putPeers = { libraft, Tarantool: tarantool, ZooKeeper: zookeeper };
export type PutPeerName = keyof typeof putPeers;
export const putPeerNames = Object.keys(putPeers) as PutPeerName[];
export const isPutPeer = (name: string): name is PutPeerName => Object.hasOwn(putPeers, name);
