import { join } from 'node:path';
import { formatAddress } from '@cluster/core';
import type { Remote } from '@cluster/programs';
import type { NodeAddresses } from '@cluster/programs/child';
import { type ClientAccess, Credentials } from '@cluster/programs/cluster';
import type { Workplace } from '../process/workplace.ts';
import type { HostConfig } from './node-program.ts';

export const replicas = 3;

/** The node processes of a cluster with placed shards. */
export interface Hosts {
  readonly nodes: readonly Remote[];
  readonly access: ClientAccess;
  readonly dataDirs: () => string[];
  readonly growTo: (size: number) => Promise<unknown>;
}

/**
 * Starts one node for each replica of a shard.
 * @param program the bundled `node-program.ts`.
 * @param archive a directory for continuous backup.
 */
export async function startHosts(
  place: Workplace,
  program: string,
  shards: number,
  archive?: string,
): Promise<Hosts> {
  const [credentials, home] = [new Credentials('bench'), await place.directory('hosts')];
  const nodes: Remote[] = [];
  let added = 0;
  const addNode = async (seeds: string[]): Promise<Required<NodeAddresses>> => {
    const name = `n${++added}`;
    const identity = await credentials.node(name);
    const config: HostConfig = { ...identity, dataDir: join(home, name), shards, join: seeds, archive };
    const node = place.start(name, program, { config });
    nodes.push(node);
    return node.call('addresses');
  };
  const first = await addNode([]);
  const growTo = (size: number): Promise<unknown> =>
    Promise.all(Array.from({ length: size - nodes.length }, () => addNode([formatAddress(first.gossip)])));
  await growTo(replicas);
  return {
    nodes,
    access: { ...(await credentials.client('load')), nodes: [{ nodeId: 'n1', address: first.transport }] },
    dataDirs: () => nodes.map(({ name }) => join(home, name)),
    growTo,
  };
}
