import { Command } from 'commander';
import type { MakeCommand } from '../context.ts';
import { line } from '../safe-output.ts';

/** Backs up a running node. */
export const backupCommand: MakeCommand = ({ out }, done) =>
  new Command('backup')
    .description('write a consistent backup of a running node; for a stopped node, copy its data directory')
    .argument('<dataDir>', 'data directory of a node that runs on this machine')
    .argument('<file>', 'backup file; an existing file is replaced atomically')
    .option('--json', 'print one line of JSON')
    .action(async (dataDir: string, file: string, { json }: { json?: boolean }) => {
      const { backupOfRunning, writeBackupFile } = await import('@cluster/manager/node');
      const { stat } = await import('node:fs/promises');
      await writeBackupFile(file, backupOfRunning(dataDir));
      const { size: bytes } = await stat(file);
      out(json ? `${JSON.stringify({ file, bytes })}\n` : line`${file}: ${bytes} bytes`);
      done(0);
    });
