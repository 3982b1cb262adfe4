import { randomBytes } from 'node:crypto';
import { rm, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { ClusterError } from '@cluster/core';
import { destinationOf, renameDurably } from '@cluster/core/node/support';
import type { RestorePoint } from '@cluster/manager/node';
import type { BackupLog } from '@cluster/raft/node';
import { Command } from 'commander';
import {
  type ArchiveFlags,
  isDirectory,
  isUrl,
  pointText,
  readingArchive,
  requireTime,
  withArchiveFlags,
} from '../archive.ts';
import type { Context, MakeCommand } from '../context.ts';
import { line } from '../safe-output.ts';
import { type ShardFlag, shardOfRunning, shardOption } from '../shard-flag.ts';
import { omittedShardsWarning } from '../shard-text.ts';
import { type BackupFlags, interruptible, withBackupFlags, withProgress } from '../transfer.ts';
import { usageError } from '../usage.ts';
import { csvExtension } from './import.ts';

interface ExportFlags extends ArchiveFlags, BackupFlags {
  readonly shard?: ShardFlag;
}

/** Writes the database as a plain SQLite file. */
export const exportCommand: MakeCommand = ({ out, err }, done) =>
  withArchiveFlags(withBackupFlags(new Command('export')))
    .description('write the database as a plain SQLite file, which `sqlite3` opens and `import` loads')
    .argument(
      '<source>',
      'data directory of a running local node, a backup file, or with --at the directory or URL of an archive',
    )
    .argument('<file>', 'SQLite file, which is replaced atomically')
    .addOption(shardOption())
    .action(async (source: string, file: string, flags: ExportFlags) => {
      requireTime(isUrl(source), flags, 'export');
      if (file === '-' || isDirectory(file))
        throw usageError('Missing the name of the SQLite file', 'export');
      if (csvExtension.test(file))
        throw usageError(
          `export writes a SQLite database, not CSV. For CSV, run: cluster sql --csv 'SELECT * FROM table' > ${file}`,
          'export',
        );
      if (/\.(?:sql|txt|jsonl?|xlsx?|gz|zip)$/i.test(file))
        err(line`Warning: ${file} will be a SQLite database, despite its extension.`);
      const { path } = destinationOf(file, { inputs: [source], needsFile: true });
      // SQLite would apply the journal of the replaced file to the new one.
      const journals = ['-wal', '-shm', '-journal'].map((suffix) => `${path}${suffix}`);
      for (const journal of journals) destinationOf(journal, { inputs: [source] });
      const { stripInternalTables } = await import('@cluster/sql/support');
      const temporary = `${path}.${randomBytes(4).toString('hex')}`;
      let point: RestorePoint | undefined;
      try {
        if (flags.at === undefined) await saveSnapshot(source, temporary, flags, err);
        else point = await saveSnapshotAt(source, flags.at, temporary, flags, err);
        stripInternalTables(temporary);
        for (const journal of journals) await rm(journal, { force: true });
        await renameDurably(temporary, path);
      } finally {
        await rm(temporary, { force: true });
      }
      const { size: bytes } = await stat(file);
      if (flags.json) out(`${JSON.stringify({ file, bytes, point })}\n`);
      else out((point === undefined ? '' : pointText(point)) + line`${file}: ${bytes} bytes`);
      done(0);
    });

/** From a running node or a backup file. */
async function saveSnapshot(
  source: string,
  temporary: string,
  { shard, stale, timeout }: ExportFlags,
  err: Context['err'],
): Promise<void> {
  const { backupOfRunning, writeBackupFile } = await import('@cluster/manager/node/support');
  const { verifyBackup } = await import('@cluster/raft/node');
  const { snapshotInBackup } = await import('@cluster/raft/node/support');
  const group = shard === undefined ? 0 : await groupOf(shard, source, 1000 * timeout);
  let omitted: readonly { readonly groupId: number }[] = [];
  const onPartial = (groups: readonly number[]): void =>
    void (omitted = groups.map((groupId) => ({ groupId })));
  const onVerified = (logs: readonly BackupLog[]): void => {
    if (shard === undefined) err(omittedShardsWarning([...logs, ...omitted]));
  };
  // A pipe can be read only once.
  const isFile = (await stat(source).catch(() => null))?.isFile() === true;
  if (shard === undefined && isFile) onVerified(await verifyBackup(source, { onPartial }));
  await interruptible((signal) => {
    const backup = isDirectory(source)
      ? backupOfRunning(source, {
          only: group,
          stale,
          signal,
          timeoutMs: 1000 * timeout,
          onPartial,
          onVerified,
        })
      : source;
    return writeBackupFile(
      temporary,
      withProgress(snapshotInBackup(backup, group), err),
      isDirectory(source) ? source : undefined,
    );
  });
  if ((await stat(temporary)).size === 0) throw noDatabase(source, group);
}

/** From an archive. The database is rebuilt beside the file, because the system's temporary directory may be in memory. */
async function saveSnapshotAt(
  source: string,
  at: string,
  temporary: string,
  flags: ExportFlags,
  err: Context['err'],
): Promise<RestorePoint> {
  const { databaseAt } = await import('@cluster/manager/node');
  const { sqlite } = await import('@cluster/sql');
  const shard = flags.shard && ('group' in flags.shard ? flags.shard.group : flags.shard.name);
  return interruptible((signal) =>
    readingArchive('exporting', flags, err, async (options) => {
      const tmpDir = dirname(temporary);
      await using past = await databaseAt(source, at, {
        ...options,
        open: ({ dir }) => sqlite({ dir }),
        shard,
        signal,
        tmpDir,
      });
      await past.saveSnapshot(temporary);
      return past.point;
    }),
  );
}

async function groupOf(shard: ShardFlag, source: string, timeoutMs: number): Promise<number> {
  // A number needs no catalogue, so it also works without a quorum.
  if ('group' in shard) return shard.group;
  if (isDirectory(source)) return (await shardOfRunning(source, shard, timeoutMs)).group;
  // In the list form of `shards`, the name shard-5 may belong to any group.
  throw usageError(
    `A backup identifies its shards by Raft group: pass the group number of ${shard.name}, which \`cluster shards\` shows`,
    'export',
  );
}

const noDatabase = (source: string, group: number): ClusterError =>
  new ClusterError({
    code: 'CLI_USAGE',
    fault: 'caller',
    message: `${source} contains no snapshot of a SQL database${group === 0 ? '' : ` with Raft group ${group}`}.`,
    advice:
      group === 0
        ? 'Export from a node that runs the database, or from its backup.'
        : '`cluster shards` and `cluster backup verify` list the groups.',
  });
