/** What a node needs to be a database: a folder, SQLite in it, and a port for its probes. */
import { join } from 'node:path';
import type { CreateOptions } from '@cluster/manager/node';

/** Where a node keeps its data if nobody says so. The other commands look there, too. */
export const dataDirDefault = 'cluster-data';

/** An orchestrator may stop one node while another one is down. */
const spareMsDefault = 60_000;
/** Of several nodes on one machine, the first one gets it. */
const adminDefault = { bind: '127.0.0.1:7948', required: false };

export async function withDatabase(settings: CreateOptions): Promise<CreateOptions> {
  const { sqlite } = await import('@cluster/sql');
  const { dataDir = dataDirDefault, spareMs = spareMsDefault, admin } = settings;
  return {
    ...settings,
    ...(await votersOf({ ...settings, dataDir })),
    dataDir,
    spareMs,
    database: sqlite({ dir: join(dataDir, 'sql') }),
    admin: admin?.bind === undefined ? adminDefault : admin,
  };
}

/** All pods of a StatefulSet have the same list. One that is not in it waits for `cluster add`, and is no gateway for ever. */
async function votersOf(settings: CreateOptions): Promise<Pick<CreateOptions, 'voters'>> {
  const { voters } = settings;
  if (voters === undefined || 'expect' in voters) return {};
  const { ClusterNetworkManager } = await import('@cluster/manager/node');
  const { nodeId } = settings.nodeId === undefined ? await ClusterNetworkManager.create(settings) : settings;
  return { voters: voters.includes(nodeId as string) ? voters : [] };
}
