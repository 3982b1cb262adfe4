/** The traces in a data directory. */
import { mkdirSync, readdirSync, renameSync, rmSync, type StatsFs, statfsSync, writeFileSync } from 'node:fs';
import { mkdir, readdir, rename, rm, statfs, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { diskSpaceOf } from '@cluster/core/support';
import { reservedBytes } from '../backup-file.ts';
import { parseTraceNames, traceFileName, type TraceName } from './trace-name.ts';

/** Kinds are counted separately, so that neither a crash loop nor signals evict the first failure. */
const filesPerKind = 3;
/** A failure this soon after another continues a crash loop. Kubernetes backs off for five minutes, and a start can take longer. */
const crashLoopMs = 30 * 60_000;

/** `cluster restore` ignores a directory of this name. */
export const traceDirectoryOf = (dataDir: string): string => join(dataDir, 'traces');

/** Oldest first. */
export async function savedTraces(dataDir: string): Promise<readonly TraceName[]> {
  return parseTraceNames((await readdir(traceDirectoryOf(dataDir)).catch(ignoring('ENOENT'))) ?? []);
}

const ignoring =
  (code: string) =>
  (error: NodeJS.ErrnoException): undefined => {
    if (error.code !== code) throw error;
  };

export interface TraceToSave extends Pick<TraceName, 'atMs' | 'bootId'> {
  readonly kind: 'failure' | 'signal';
  readonly bytes: Uint8Array;
}

/** Writes a trace atomically, and deletes the oldest of its kind. A process has one failure trace. @returns the path. */
export async function writeTrace(dataDir: string, trace: TraceToSave): Promise<string> {
  checkSpace(await statfs(dataDir), trace);
  const directory = traceDirectoryOf(dataDir);
  await mkdir(directory, { mode: 0o700 }).catch(ignoring('EEXIST'));
  const { file, evicted } = placeAmong(await savedTraces(dataDir), trace);
  // One write of each kind may be in flight, and a synchronous one may interrupt them.
  const [part, path] = [join(directory, `${trace.kind}.part`), join(directory, file)];
  try {
    await writeFile(part, trace.bytes, { mode: 0o600 });
    await rename(part, path);
  } finally {
    await rm(part, { force: true });
  }
  for (const old of evicted) await rm(join(directory, old.file), { force: true });
  return path;
}

/** As {@link writeTrace}, for a crashing process, which gets no further event loop turn. */
export function writeTraceSync(dataDir: string, trace: TraceToSave): string {
  checkSpace(statfsSync(dataDir), trace);
  const directory = traceDirectoryOf(dataDir);
  mkdirSync(directory, { mode: 0o700, recursive: true });
  const { file, evicted } = placeAmong(parseTraceNames(readdirSync(directory)), trace);
  const [part, path] = [join(directory, 'trace.part'), join(directory, file)];
  try {
    writeFileSync(part, trace.bytes, { mode: 0o600 });
    renameSync(part, path);
  } finally {
    rmSync(part, { force: true });
  }
  for (const old of evicted) rmSync(join(directory, old.file), { force: true });
  return path;
}

function checkSpace(stats: StatsFs, trace: TraceToSave): void {
  if ((diskSpaceOf(stats)?.freeBytes ?? Infinity) - trace.bytes.length < reservedBytes)
    throw new Error(`it would leave less than ${reservedBytes / 2 ** 20} MiB of disk space for writes`);
}

/** The file for a new trace, and the traces that it evicts. */
function placeAmong(
  saved: readonly TraceName[],
  trace: TraceToSave,
): { readonly file: string; readonly evicted: readonly TraceName[] } {
  const failures = trace.kind === 'failure' ? saved.filter(({ kind }) => kind !== 'signal') : [];
  const replaced = failures.find(({ bootId }) => bootId === trace.bootId);
  const isRepeat = failures.some(({ atMs }) => Math.abs(trace.atMs - atMs) < crashLoopMs);
  const kind = replaced?.kind ?? (isRepeat ? 'repeat' : trace.kind);
  const file = replaced?.file ?? traceFileName(trace.atMs, kind, trace.bootId);
  const others = saved.filter((other) => other.kind === kind && other.file !== file);
  return { file, evicted: others.slice(0, 1 - filesPerKind) };
}
