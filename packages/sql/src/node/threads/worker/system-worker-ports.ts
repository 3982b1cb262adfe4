/** The ports of a worker thread on Node. They avoid `@cluster/core/node`, of which each thread would load a copy. */
import { statfsSync } from 'node:fs';
import { performance } from 'node:perf_hooks';
import type { FileSystemStats } from '@cluster/core/support';
import type { WorkerPorts } from '../../worker-ports.ts';
import { DatabaseFile } from '../../sqlite/driver.ts';

export const systemWorkerPorts: WorkerPorts = {
  clock: { nowMs: () => performance.now() },
  wallClock: { nowMs: () => Date.now() },
  connect: (path, options) => new DatabaseFile(path, { ...options, timeout: 60_000 }),
  usedMemoryBytes: () => {
    try {
      return process.memoryUsage.rss();
    } catch {
      // On Linux it needs a file descriptor.
      return NaN;
    }
  },
  freeBytes: (directory) => {
    try {
      // As `diskSpaceOf()`, whose entry point is too large for a thread.
      const { blocks, bavail, bsize, frsize }: FileSystemStats = statfsSync(directory);
      // A tmpfs without a limit, and many FUSE file systems, report no size.
      return blocks === 0 ? Infinity : bavail * (frsize || bsize);
    } catch {
      // Some file systems do not report free space. SQLite then reports a full disk itself.
      return Infinity;
    }
  },
};
