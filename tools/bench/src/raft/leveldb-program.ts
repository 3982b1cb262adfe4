/** One of our servers with its keys on disk: a manager with the LevelDB example. */
import { pathToFileURL } from 'node:url';
import { silentLogger } from '@cluster/core';
import type { CreateOptions, engineDatabase } from '@cluster/manager/node';
import { attachToParent } from '@cluster/programs/child';
import { runNode } from '@cluster/programs/node';

interface Example {
  readonly leveldb: (dir: string) => ReturnType<typeof engineDatabase>;
}

const { example, dir, ...options } = attachToParent() as CreateOptions & Record<'example' | 'dir', string>;
const { leveldb } = (await import(pathToFileURL(example).href)) as Example;
await runNode({ ...options, database: leveldb(dir), logger: silentLogger }, (node) => ({
  leader: async () => ((await node.healthCheck()).ready ? (await node.status()).leaderId : null),
  reads: () => Number(/^cluster_queries_served_total\S* (\d+)$/m.exec(node.prometheus())?.[1] ?? 0),
}));
