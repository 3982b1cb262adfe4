/** One of our servers with its keys on disk: a manager with the LevelDB example. Its argument is the example's bundle. */
import { pathToFileURL } from 'node:url';
import { silentLogger } from '@cluster/core';
import { ClusterNetworkManager, type CreateOptions, type engineDatabase } from '@cluster/manager/node';
import { startAndJoin } from '@cluster/programs/child';
import { serveParent } from '../process/remote.ts';

interface StartOptions {
  readonly options: CreateOptions;
  readonly dir: string;
  readonly seeds: readonly string[];
}

interface Example {
  readonly leveldb: (dir: string) => ReturnType<typeof engineDatabase>;
}

let manager: ClusterNetworkManager;

serveParent({
  start: async ({ options, dir, seeds }: StartOptions): Promise<unknown> => {
    const { leveldb } = (await import(pathToFileURL(process.argv[2] ?? '').href)) as Example;
    manager = await ClusterNetworkManager.create({
      ...options,
      database: leveldb(dir),
      logger: silentLogger,
    });
    return startAndJoin(manager, seeds);
  },
  leader: async (): Promise<string | null> =>
    (await manager.healthCheck()).ready ? (await manager.status()).leaderId : null,
});
