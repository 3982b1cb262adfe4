import { destinationOf } from '@cluster/core/node/support';
import type { BackupLog } from '@cluster/raft/node';
import { Command } from 'commander';
import { type ArchiveFlags, isDirectory, isUrl, timelineOption } from '../archive.ts';
import type { Context, MakeCommand } from '../context.ts';
import { localDataDir } from '../database.ts';
import { line } from '../safe-output.ts';
import { type ShardFlag, shardList, shardOfRunning } from '../shard-flag.ts';
import {
  type BackupFlags,
  interruptible,
  logsText,
  withBackupFlags,
  withElapsedTime,
  withProgress,
  writeToStandardOutput,
} from '../transfer.ts';
import { usageError } from '../usage.ts';
import { inspectArchive } from './backup-archive.ts';

interface Flags extends BackupFlags, Pick<ArchiveFlags, 'timeline'> {
  readonly omit?: readonly ShardFlag[];
}

/** Backs up a running node, verifies a backup or an archive, or lists an archive. */
export const backupCommand: MakeCommand = (context, done) =>
  withBackupFlags(new Command('backup'))
    .description(
      'write a verified backup of a running node, with every acknowledged write; `backup verify` checks one or an archive, and `backup list` shows the restorable times of an archive',
    )
    .usage('[options] [dataDir] <file> | verify <file or archive> | list <archive>')
    .argument(
      '<dataDir>',
      'data directory of a local node, in any role (default: CLUSTER_DATA_DIR, or ./cluster-data)',
    )
    .argument('[file]', 'backup file, which is replaced atomically, or a pipe; - for standard output')
    .option(
      '--omit <shards>',
      'comma-separated names or group numbers of shards to leave out, such as a lost one',
      shardList,
    )
    .addOption(timelineOption())
    .action(async (first: string, second: string | undefined, flags: Flags) => {
      const [dataDir, file] = second === undefined ? [localDataDir(), first] : [first, second];
      const action = isDirectory(first)
        ? undefined
        : (['list', 'verify'] as const).find((one) => one === first);
      if (action === 'list' && second === undefined)
        throw usageError('Missing the directory or URL of the archive', 'backup');
      if (
        action !== undefined &&
        second !== undefined &&
        (action === 'list' || isUrl(file) || isDirectory(file))
      )
        return done(await inspectArchive(action, file, flags, context));
      if (flags.timeline !== undefined) throw usageError('--timeline is only for an archive', 'backup');
      if (isUrl(file))
        throw usageError(
          'A backup is written to a file. For an archive, pass --backup-to to `cluster node`',
          'backup',
        );
      if (isDirectory(file) || (second === undefined && first === 'verify'))
        throw usageError('Missing the name of the backup file', 'backup');
      if (dataDir === 'verify' && !isDirectory(dataDir)) await verify(file, flags, context);
      else await backUp(dataDir, file, flags, context);
      done(0);
    });

async function backUp(
  dataDir: string,
  file: string,
  { omit: shards = [], stale, timeout, json }: Flags,
  { out, err, terminal }: Context,
): Promise<void> {
  const destination = file === '-' ? null : destinationOf(file);
  const isStandardOutput = destination?.isStandardOutput ?? true;
  if (isStandardOutput && terminal !== null)
    throw usageError('A backup is binary: redirect standard output to a file or a pipe', 'backup');
  const { backupOfRunning, writeBackupFile } = await import('@cluster/manager/node/support');
  const omit: number[] = [];
  for (const shard of shards)
    omit.push(('group' in shard ? shard : await shardOfRunning(dataDir, shard, 1000 * timeout)).group);
  let omits: readonly number[] | undefined;
  const onPartial = (groups: readonly number[]): void => void (omits = groups);
  let logs: readonly BackupLog[] = [];
  const onVerified = (verified: readonly BackupLog[]): void => void (logs = verified);
  const onWarning = (message: string): void => err(line`Warning: ${message}`);
  let bytes = 0;
  const backup = (signal?: AbortSignal): AsyncIterable<Uint8Array> =>
    withProgress(
      backupOfRunning(dataDir, {
        omit,
        stale,
        signal,
        timeoutMs: 1000 * timeout,
        onPartial,
        onVerified,
        onWarning,
      }),
      err,
      (count) => (bytes = count),
    );
  if (isStandardOutput) await writeToStandardOutput(backup());
  // A pipe may block until it is read, and leaves no temporary file to remove.
  else if (destination?.isStream) await writeBackupFile(file, backup());
  else await interruptible((signal) => writeBackupFile(file, backup(signal), dataDir));
  (isStandardOutput ? err : out)(
    json
      ? `${JSON.stringify({ file, bytes, logs, omits })}\n`
      : line`${file}: ${bytes} bytes` + logsText(logs),
  );
}

async function verify(file: string, { json }: BackupFlags, { out, err }: Context): Promise<void> {
  const { verifyBackup } = await import('@cluster/raft/node');
  let omits: readonly number[] | undefined;
  const logs = await withElapsedTime(
    'verifying',
    err,
    verifyBackup(file === '-' ? process.stdin : file, {
      onPartial: (groups) => void (omits = groups),
      onWarning: (message) => err(line`Warning: ${message}`),
    }),
  );
  out(
    json
      ? `${JSON.stringify({ file, logs, omits })}\n`
      : line`${file} is ${omits === undefined ? 'complete' : 'partial'}, and its checksums match` +
          logsText(logs),
  );
}
