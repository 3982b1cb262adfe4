/** Three managers with the unchanged store of `docs/examples/leveldb`. */
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { type Address, formatAddress } from '@cluster/core';
import { bundle, type OtherCheckout, type Remote } from '@cluster/programs';
import { killAll, totalOf } from '../process/remotes.ts';
import type { Place } from '../transport/contender.ts';
import { agreed, type ProfiledCluster, type RestartableCluster, serverNames, type Site } from './clusters.ts';

const root = join(import.meta.dirname, '../../../..');

/**
 * @param raft overrides of the defaults.
 * @param checkout has the packages and the example. Default: this one.
 * @param shard the Raft group of a further database.
 */
export async function startLevelDb(
  { place, identities }: Site,
  raft: Readonly<Record<string, number>>,
  checkout?: OtherCheckout,
  shard?: number,
): Promise<ProfiledCluster & RestartableCluster> {
  const { server, example } = await bundle({
    programs: {
      server: join(import.meta.dirname, 'leveldb-program.ts'),
      example: join(checkout?.root ?? root, 'docs/examples/leveldb/leveldb.ts'),
    },
    outdir: await place.directory('programs'),
    // The example's directory has no node_modules.
    packagesOf: {
      root: join(checkout?.root ?? root, 'packages'),
      importer: checkout?.importer ?? import.meta.dirname,
    },
    outside: { 'classic-level': createRequire(import.meta.url).resolve('classic-level') },
  });
  const directory = await place.directory('leveldb', serverNames);
  const remotes = new Map<string, Remote>();
  const servers: Record<string, Address> = {};
  const seeds = new Map<string, Address>();
  const remoteOf = (name: string): Remote => remotes.get(name) as Remote;
  /** A restarted server keeps its addresses. */
  const start = async (nodeId: string): Promise<void> => {
    const { clusterName, tls } = identities[nodeId] as Place;
    const config = {
      example,
      dir: join(directory, nodeId),
      nodeId,
      clusterName,
      tls,
      gossipKeys: [Buffer.alloc(32, 7).toString('base64')],
      voters: serverNames,
      raft,
      shard,
      ...(seeds.has(nodeId) && { bind: seeds.get(nodeId), transport: { bind: servers[nodeId] } }),
    };
    const remote = place.start(nodeId, server, { config });
    remotes.set(nodeId, remote);
    const { gossip, transport } = await remote.call<Record<'gossip' | 'transport', Address>>('addresses');
    const others = [...seeds].flatMap(([name, address]) => (name === nodeId ? [] : formatAddress(address)));
    if (others.length > 0) await remote.call('join', others);
    servers[nodeId] = transport;
    seeds.set(nodeId, gossip);
  };
  for (const nodeId of serverNames) await start(nodeId);
  return {
    servers,
    leader: (group) =>
      agreed(() =>
        Promise.all(serverNames.map((name) => remoteOf(name).call<string | null>('leader', group))),
      ),
    reads: (name) => remoteOf(name).call('reads'),
    process: remoteOf,
    kill: (name) => remoteOf(name).kill('SIGKILL'),
    restart: start,
    signal: (name, signal) => remoteOf(name).signal(signal),
    stop: () => killAll(remotes.values()),
    cpuUs: () => totalOf(remotes.values(), 'cpuUs'),
  };
}
