/** What the commands that move a whole database share: progress, interruption, and the flags of a backup. */
import type { BackupLog } from '@cluster/raft/node';
import type { Command } from 'commander';
import type { Context } from './context.ts';
import { line } from './safe-output.ts';
import { StopSignals } from './stop-signals.ts';
import { integer } from './usage.ts';

/** What {@link withBackupFlags} adds to a command. */
export interface BackupFlags {
  readonly stale?: boolean;
  readonly timeout: number;
  readonly json?: boolean;
}

export const withBackupFlags = (command: Command): Command =>
  command
    .option('--stale', 'skip the read barrier: needs no quorum, but acknowledged writes may be missing')
    .option('--timeout <seconds>', 'how long the node may send nothing', integer(1, 86_400), 600)
    .option('--json', 'print one line of JSON');

const reportMs = 2000;

/** Passes the bytes on, and reports their number every two seconds. */
export async function* withProgress(
  bytes: AsyncIterable<Uint8Array>,
  err: Context['err'],
  onCount?: (bytes: number) => void,
): AsyncGenerator<Uint8Array> {
  let count = 0;
  const report = (): void => err(count === 0 ? 'waiting for data\n' : `${(count / 1e6).toFixed(1)} MB\n`);
  const timer = setInterval(report, reportMs);
  try {
    for await (const chunk of bytes) {
      count += chunk.length;
      onCount?.(count);
      yield chunk;
    }
  } finally {
    clearInterval(timer);
  }
}

/** Reports every two seconds that the work continues. */
export async function withElapsedTime<T>(
  what: string | (() => string),
  err: Context['err'],
  work: Promise<T>,
): Promise<T> {
  const startMs = performance.now();
  const timer = setInterval(
    () =>
      err(
        `${typeof what === 'string' ? what : what()}: ${Math.round((performance.now() - startMs) / 1000)} s\n`,
      ),
    reportMs,
  );
  return work.finally(() => clearInterval(timer));
}

/** Aborts the work at SIGINT or SIGTERM, so that it can remove its temporary file. */
export async function interruptible<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const interrupted = new AbortController();
  const signals = new StopSignals();
  signals.onNext(() => interrupted.abort());
  try {
    return await work(interrupted.signal);
  } finally {
    signals.onNext(null);
  }
}

/** A reader that closes the pipe early has an incomplete file, so that is a failure. */
export async function writeToStandardOutput(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): Promise<void> {
  // The callback below reports the error.
  process.stdout.on('error', () => undefined);
  for await (const chunk of chunks) {
    await new Promise<void>((resolve, reject) =>
      process.stdout.write(chunk, (error) => (error ? reject(error) : resolve())),
    );
  }
}

export const logsText = (logs: readonly BackupLog[]): string =>
  logs
    .map(
      ({ groupId, index, nodeId, time }) =>
        line`Raft group ${groupId}: index ${index}, taken on ${nodeId}${time === null ? '' : ` at ${time}`}`,
    )
    .join('');
