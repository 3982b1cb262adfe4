/** What a node needs to be a database: a data directory with SQLite in it, and a port for its probes. */
import { join, resolve } from 'node:path';
import { withStandardNames } from '@cluster/core/support';
import type { CreateOptions } from '@cluster/manager/node';

const dataDirDefault = 'cluster-data';

/** Where the commands look for a local node by default. */
export const localDataDir = (): string => process.env['CLUSTER_DATA_DIR'] ?? dataDirDefault;

/** An orchestrator may stop one node while another one is down. */
const leaveQuorumWaitMsDefault = 60_000;
/** Of several nodes on one machine, the first one gets it. */
const adminDefault = { bind: '127.0.0.1:7948', required: false };

export async function withDatabase(settings: CreateOptions): Promise<CreateOptions> {
  const {
    dataDir = dataDirDefault,
    leaveQuorumWaitMs = leaveQuorumWaitMsDefault,
    admin,
  } = withStandardNames(settings);
  // Large sorts and VACUUM need temporary files, and /tmp may be read-only or in memory. SQLite reads this when it is loaded.
  process.env['SQLITE_TMPDIR'] ??= resolve(dataDir);
  const { sqlite } = await import('@cluster/sql');
  return {
    ...settings,
    ...(await votersOf({ ...settings, dataDir })),
    dataDir,
    leaveQuorumWaitMs,
    database: sqlite({ dir: join(dataDir, 'sql') }),
    admin: admin?.bind === undefined ? adminDefault : admin,
  };
}

/** All pods of a StatefulSet have the same list. One that is not in it waits for `cluster add`, and does not stay a gateway forever. */
async function votersOf(settings: CreateOptions): Promise<Pick<CreateOptions, 'voters'>> {
  const { voters } = settings;
  if (voters === undefined || 'expect' in voters) return {};
  const { ClusterNetworkManager } = await import('@cluster/manager/node');
  const { nodeId } = settings.nodeId === undefined ? await ClusterNetworkManager.create(settings) : settings;
  return { voters: voters.includes(nodeId as string) ? voters : [] };
}
