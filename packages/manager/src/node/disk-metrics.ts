/** Reports the free disk space and the size of the databases, and warns before a disk is full. */
import { stat, statfs } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import type { Logger, Metrics } from '@cluster/core';
import { askUser, diskSpaceOf } from '@cluster/core/support';
import type { Shard } from '../replication/shard.ts';

const pollMs = 5000;
const mebibyte = 1024 * 1024;
/** Space is low below both limits. The warning is repeated once there has been twice as much in between. */
const low = { ratio: 0.1, bytes: 1024 * mebibyte };

export interface DiskMetricsOptions {
  readonly dataDir: string;
  readonly databases: readonly (Pick<Shard, 'database' | 'group'> & Partial<Pick<Shard, 'isReleased'>>)[];
  readonly metrics: Metrics;
  readonly logger: Logger;
}

export class DiskMetrics {
  readonly #options: DiskMetricsOptions;
  readonly #directories: readonly string[];
  readonly #lowDirectories = new Set<string>();
  #timer: NodeJS.Timeout | undefined;
  #isStopped = false;

  constructor(options: DiskMetricsOptions) {
    this.#options = options;
    const dataDir = resolve(options.dataDir);
    const others = options.databases.flatMap(
      ({ database }) => database.monitoredFiles?.map((file) => resolve(dirname(file))) ?? [],
    );
    this.#directories = [...new Set([dataDir, ...others])];
  }

  /** Resolves after the first measurement. */
  async start(): Promise<void> {
    await this.#measure();
    if (!this.#isStopped) this.#timer = setTimeout(() => void this.start(), pollMs).unref();
  }

  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#timer);
  }

  /** Never rejects. One call at a time, so that a hung disk blocks only one thread of libuv. */
  async #measure(): Promise<void> {
    const { databases, metrics, logger } = this.#options;
    for (const directory of this.#directories) await this.#measureDisk(directory);
    for (const { group, database, isReleased = false } of databases) {
      if (isReleased) continue;
      // Lets an idle database notice that its disk is full, or has space again.
      askUser(logger, 'database.obstacle()', () => database.obstacle?.());
      if (database.monitoredFiles === undefined) continue;
      let bytes = 0;
      for (const file of database.monitoredFiles) bytes += (await stat(file).catch(() => null))?.size ?? 0;
      const labels = { group: String(group) };
      metrics.gauge('database_size_bytes', { help: 'Size of the files of a database.', labels }).set(bytes);
    }
  }

  async #measureDisk(directory: string): Promise<void> {
    const { metrics, logger } = this.#options;
    const stats = await statfs(directory).catch(() => null);
    // The replica of a shard has moved away.
    if (stats === null)
      for (const name of ['disk_free_bytes', 'disk_size_bytes']) metrics.remove?.(name, { directory });
    const space = stats && diskSpaceOf(stats);
    if (space === null || this.#isStopped) return;
    const { freeBytes, sizeBytes } = space;
    const labels = { directory };
    metrics
      .gauge('disk_free_bytes', { help: 'Free space on the disk of a directory.', labels })
      .set(freeBytes);
    metrics.gauge('disk_size_bytes', { help: 'Size of the disk of a directory.', labels }).set(sizeBytes);
    const lowBytes = Math.min(low.bytes, low.ratio * sizeBytes);
    if (freeBytes >= 2 * lowBytes) this.#lowDirectories.delete(directory);
    if (freeBytes >= lowBytes || this.#lowDirectories.has(directory)) return;
    this.#lowDirectories.add(directory);
    logger.log('warn', 'disk space is low: writes are rejected once it is used up', {
      directory,
      freeMiB: Math.floor(freeBytes / mebibyte),
    });
  }
}
