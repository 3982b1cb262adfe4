/** Three managers with the unchanged store of `docs/examples/leveldb`. */
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { type Address, formatAddress } from '@cluster/core';
import { bundle, type OtherCheckout, type Remote } from '@cluster/programs';
import { callAll, killAll, totalOf } from '../process/remotes.ts';
import type { Place } from '../transport/contender.ts';
import { agreed, type ProfiledCluster, serverNames, type Site } from './clusters.ts';

const root = join(import.meta.dirname, '../../../..');

/**
 * @param raft overrides of the defaults.
 * @param checkout has the packages. Default: this one.
 */
export async function startLevelDb(
  { place, identities }: Site,
  raft: Readonly<Record<string, number>>,
  checkout?: OtherCheckout,
): Promise<ProfiledCluster> {
  const { server, example } = await bundle({
    programs: {
      server: join(import.meta.dirname, 'leveldb-program.ts'),
      example: join(root, 'docs/examples/leveldb/leveldb.ts'),
    },
    outdir: await place.directory('programs'),
    // The example's directory has no node_modules.
    packagesOf: checkout ?? { root: join(root, 'packages'), importer: import.meta.dirname },
    outside: { 'classic-level': createRequire(import.meta.url).resolve('classic-level') },
  });
  const directory = await place.directory('leveldb', serverNames);
  const remotes = new Map<string, Remote>();
  const servers: Record<string, Address> = {};
  const seeds: string[] = [];
  for (const nodeId of serverNames) {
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
    };
    const remote = place.start(nodeId, server, { config });
    remotes.set(nodeId, remote);
    const { gossip, transport } = await remote.call<Record<'gossip' | 'transport', Address>>('addresses');
    if (seeds.length > 0) await remote.call('join', seeds);
    servers[nodeId] = transport;
    seeds.push(formatAddress(gossip));
  }
  return {
    servers,
    leader: () => agreed(() => callAll(remotes.values(), 'leader')),
    reads: (name) => (remotes.get(name) as Remote).call('reads'),
    process: (name) => remotes.get(name) as Remote,
    stop: () => killAll(remotes.values()),
    cpuUs: () => totalOf(remotes.values(), 'cpuUs'),
  };
}
