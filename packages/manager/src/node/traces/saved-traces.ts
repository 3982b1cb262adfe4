/** The traces in a data directory. They are written synchronously, because a crashing process gets no further event loop turn. */
import { existsSync, mkdirSync, readdirSync, renameSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { reservedBytes } from '../backup-file.ts';
import { parseTraceNames, traceFileName, type TraceName } from './trace-name.ts';

/** Kinds are counted separately, so that neither a crash loop nor signals evict the first failure. */
const filesPerKind = 3;
/** A failure this soon after another continues a crash loop. Kubernetes backs off for five minutes, and a start can take longer. */
const crashLoopMs = 30 * 60_000;

/** `cluster restore` ignores a directory of this name. */
export const traceDirectoryOf = (dataDir: string): string => join(dataDir, 'traces');

/** Oldest first. */
export function savedTraces(dataDir: string): readonly TraceName[] {
  const directory = traceDirectoryOf(dataDir);
  return existsSync(directory) ? parseTraceNames(readdirSync(directory)) : [];
}

export interface TraceToSave extends Pick<TraceName, 'atMs' | 'bootId'> {
  readonly kind: 'failure' | 'signal';
  readonly bytes: Uint8Array;
}

/** Writes a trace atomically, and deletes the oldest of its kind. A process has one failure trace. @returns the path. */
export function writeTrace(dataDir: string, trace: TraceToSave): string {
  const { bavail, blocks, bsize } = statfsSync(dataDir);
  // Some file systems report no size.
  if (blocks > 0 && bavail * bsize - trace.bytes.length < reservedBytes)
    throw new Error(`it would leave less than ${reservedBytes / 2 ** 20} MiB of disk space for writes`);
  const directory = traceDirectoryOf(dataDir);
  if (!existsSync(directory)) mkdirSync(directory, { mode: 0o700 });
  const saved = savedTraces(dataDir);
  const failures = trace.kind === 'failure' ? saved.filter(({ kind }) => kind !== 'signal') : [];
  const replaced = failures.find(({ bootId }) => bootId === trace.bootId);
  const isRepeat = failures.some(({ atMs }) => Math.abs(trace.atMs - atMs) < crashLoopMs);
  const kind = replaced?.kind ?? (isRepeat ? 'repeat' : trace.kind);
  const file = replaced?.file ?? traceFileName(trace.atMs, kind, trace.bootId);
  const [part, path] = [join(directory, 'trace.part'), join(directory, file)];
  try {
    writeFileSync(part, trace.bytes, { mode: 0o600 });
    renameSync(part, path);
  } finally {
    rmSync(part, { force: true });
  }
  const others = saved.filter((other) => other.kind === kind && other.file !== file);
  for (const old of others.slice(0, 1 - filesPerKind)) rmSync(join(directory, old.file), { force: true });
  return path;
}
