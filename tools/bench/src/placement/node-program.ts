/** A node of `bench placement`: a manager with SQLite shards of three replicas. */
import { join } from 'node:path';
import { silentLogger } from '@cluster/core';
import { attachToParent } from '@cluster/programs/child';
import type { NodeIdentity } from '@cluster/programs/cluster';
import { runNode } from '@cluster/programs/node';
import { sqlite } from '@cluster/sql';

export interface HostConfig extends NodeIdentity {
  readonly dataDir: string;
  readonly shards: number;
  readonly join: string[];
}

const { shards, ...options } = attachToParent() as HostConfig;
const bind = { host: '127.0.0.1', port: 0 };
await runNode({
  ...options,
  bind,
  transport: { bind },
  voters: { expect: 3 },
  // As the manual advises for many shards on few cores: up to nine nodes share this machine.
  raft: { heartbeatMs: 500, electionTimeoutMinMs: 3000, electionTimeoutMaxMs: 6000 },
  stallToleranceMs: 2000,
  database: sqlite({ dir: join(options.dataDir, 'sql') }),
  shards: { count: shards, replicas: 3, open: ({ dir }) => sqlite({ dir }) },
  logger: silentLogger,
});
