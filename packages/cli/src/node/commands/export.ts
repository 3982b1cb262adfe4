import { randomBytes } from 'node:crypto';
import { rm, stat } from 'node:fs/promises';
import { ClusterError } from '@cluster/core';
import { renameDurably } from '@cluster/core/node';
import { Command } from 'commander';
import type { MakeCommand } from '../context.ts';
import { line } from '../safe-output.ts';
import { type BackupFlags, interruptible, withBackupFlags, withProgress } from '../transfer.ts';
import { usageError } from '../usage.ts';
import { isDirectory } from './backup.ts';
import { csvExtension } from './import.ts';

/** Writes the database as a plain SQLite file. */
export const exportCommand: MakeCommand = ({ out, err }, done) =>
  withBackupFlags(new Command('export'))
    .description('write the database as a plain SQLite file, which `sqlite3` opens and `import` loads')
    .argument('<source>', 'data directory of a running local node, or a backup file')
    .argument('<file>', 'SQLite file, which is replaced atomically')
    .action(async (source: string, file: string, { stale, timeout, json }: BackupFlags) => {
      if (file === '-' || isDirectory(file))
        throw usageError('Missing the name of the SQLite file', 'export');
      if (csvExtension.test(file))
        throw usageError(
          `export writes a SQLite database, not CSV. For CSV, run: cluster sql --csv 'SELECT * FROM table' > ${file}`,
          'export',
        );
      if (/\.(?:sql|txt|jsonl?|xlsx?|gz|zip)$/i.test(file))
        err(line`Warning: ${file} will be a SQLite database, despite its extension.`);
      const { backupOfRunning, writeBackupFile } = await import('@cluster/manager/node');
      const { snapshotInBackup } = await import('@cluster/raft/node');
      const { stripInternalTables } = await import('@cluster/sql');
      const temporary = `${file}.${randomBytes(4).toString('hex')}`;
      try {
        await interruptible((signal) => {
          const backup = isDirectory(source)
            ? backupOfRunning(source, { stale, signal, timeoutMs: 1000 * timeout })
            : source;
          return writeBackupFile(
            temporary,
            withProgress(snapshotInBackup(backup), err),
            isDirectory(source) ? source : undefined,
          );
        });
        if ((await stat(temporary)).size === 0) throw noDatabase(source);
        stripInternalTables(temporary);
        // SQLite would apply the journal of the replaced file to the new one.
        for (const suffix of ['-wal', '-shm', '-journal']) await rm(`${file}${suffix}`, { force: true });
        await renameDurably(temporary, file);
      } finally {
        await rm(temporary, { force: true });
      }
      const { size: bytes } = await stat(file);
      out(json ? `${JSON.stringify({ file, bytes })}\n` : line`${file}: ${bytes} bytes`);
      done(0);
    });

const noDatabase = (source: string): ClusterError =>
  new ClusterError({
    code: 'CLI_USAGE',
    fault: 'caller',
    message: `${source} contains no snapshot of a SQL database.`,
    advice: 'Export from a node that runs the database, or from its backup.',
  });
