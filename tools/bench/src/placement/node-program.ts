/** A node of `bench placement` and `bench shards`: a manager with default settings, and SQLite shards of three replicas. */
import { join } from 'node:path';
import { silentLogger } from '@cluster/core';
import { attachToParent } from '@cluster/programs/child';
import type { NodeIdentity } from '@cluster/programs/cluster';
import { runNode } from '@cluster/programs/node';
import { sqlite } from '@cluster/sql';
import { sum } from '../statistics.ts';

export interface HostConfig extends NodeIdentity {
  readonly dataDir: string;
  readonly shards: number;
  readonly join: string[];
}

const { shards, ...options } = attachToParent() as HostConfig;
const bind = { host: '127.0.0.1', port: 0 };
await runNode(
  {
    ...options,
    bind,
    transport: { bind },
    voters: { expect: 3 },
    database: sqlite({ dir: join(options.dataDir, 'sql') }),
    shards: { count: shards, replicas: 3, open: ({ dir }) => sqlite({ dir }) },
    logger: silentLogger,
  },
  (node) => ({
    raftMessages: (): number =>
      sum(
        Array.from(node.prometheus().matchAll(/^cluster_raft_messages_sent_total\S* (\d+)$/gm), ([, count]) =>
          Number(count),
        ),
      ),
  }),
);
