/** The ports of a database on Node. */
import { open, rm, writeFile } from 'node:fs/promises';
import { systemClock, systemRandom } from '@cluster/core/node';
import {
  keepOpenFilesLimitReadable,
  lockFolder,
  makeSystemClock,
  renameDurably,
} from '@cluster/core/node/support';
import { defaultProgram } from './default-program.ts';
import type { Files, SqlPorts } from './ports.ts';
import { sharedWriters, startProcess, startThread } from './threads/system-threads.ts';
import { systemWorkerPorts } from './threads/worker/system-worker-ports.ts';

/** While a database has its directory, its errors can name the limit of open files. */
const lockAndWatchLimit: Files['lockFolder'] = async (path, options) => {
  const lock = await lockFolder(path, options);
  const stopWatching = keepOpenFilesLimitReadable();
  return { release: () => lock.release().finally(stopWatching) };
};

/** @param program the script of threads and processes. With null, their calls run in this thread. */
export const systemPorts = (program: URL | null = defaultProgram()): SqlPorts => ({
  ...systemWorkerPorts,
  clock: systemClock,
  backgroundClock: makeSystemClock({ unref: true }),
  random: systemRandom,
  files: { open, rm, writeFile, renameDurably, lockFolder: lockAndWatchLimit },
  startThread: (data) => startThread(program, data),
  startProcess: program && ((data) => startProcess(program, data)),
  sharedWriters: program && sharedWriters(program),
  afterCallback: (run) => process.nextTick(run),
  afterTurn: (run) => void setImmediate(run),
  diskReads: () => process.resourceUsage().fsRead,
  warn: (message, code) => process.emitWarning(message, { code }),
});
