/** One of our servers with its keys on disk: a manager with the LevelDB example. */
import { pathToFileURL } from 'node:url';
import { silentLogger } from '@cluster/core';
import type { CreateOptions, engineDatabase } from '@cluster/manager/node';
import { attachToParent } from '@cluster/programs/child';
import { runNode } from '@cluster/programs/node';

interface Example {
  readonly leveldb: (dir: string) => ReturnType<typeof engineDatabase>;
}

type Config = CreateOptions & Record<'example' | 'dir', string> & { readonly shard?: number };

const { example, dir, shard, ...options } = attachToParent() as Config;
const { leveldb } = (await import(pathToFileURL(example).href)) as Example;
const shards =
  shard === undefined ? {} : { shards: [{ group: shard, name: 'shard', database: leveldb(`${dir}-shard`) }] };
await runNode({ ...options, database: leveldb(dir), ...shards, logger: silentLogger }, (node) => ({
  leader: async (group: number | null) => {
    if (!(await node.healthCheck()).ready) return null;
    const status = await node.status();
    return (group === null ? status : status.shards?.find((one) => one.group === group))?.leaderId ?? null;
  },
  reads: () => Number(/^cluster_queries_served_total\S* (\d+)$/m.exec(node.prometheus())?.[1] ?? 0),
}));
