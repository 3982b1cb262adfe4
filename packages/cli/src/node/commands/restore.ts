import { Command } from 'commander';
import type { MakeCommand } from '../context.ts';
import { withElapsedTime } from '../transfer.ts';
import { words } from '../usage.ts';
import { line } from '../safe-output.ts';
import { shardsAdvice } from '../shard-text.ts';

interface Options {
  readonly id: string;
  readonly voters: readonly string[];
  readonly json?: boolean;
}

/** Bootstraps a cluster from a backup. */
export const restoreCommand: MakeCommand = ({ out, err }, done) =>
  new Command('restore')
    .description('create a data directory for a new cluster from a backup; run it once per voter')
    .argument('<file>', 'backup file, or - for standard input')
    .argument('<dataDir>', 'new or empty data directory, such as a fresh volume')
    .requiredOption('--id <name>', 'ID of the node that will use the directory')
    .requiredOption(
      '--voters <ids>',
      'comma-separated voter IDs of the new cluster, identical for every node',
      words,
    )
    .option('--json', 'print one line of JSON')
    .action(async (file: string, dataDir: string, { id: nodeId, voters, json }: Options) => {
      const { restoreBackup } = await import('@cluster/raft/node');
      const logs = await withElapsedTime(
        'restoring',
        err,
        restoreBackup(
          file === '-' ? process.stdin : file,
          { dataDir, nodeId, voters },
          { onWarning: (message) => err(line`Warning: ${message}`) },
        ),
      );
      if (json) out(`${JSON.stringify({ dataDir, nodeId, voters, logs })}\n`);
      else {
        for (const { groupId, index, takenAt } of logs)
          out(line`Raft group ${groupId}: restored up to entry ${index}, backed up on ${takenAt}`);
        out(
          line`Start ${nodeId} on ${dataDir} with --bootstrap never, and with --voters-expect or --voters ${voters.join(',')}. If its database is in another directory, empty that directory: the database is rebuilt from the Raft log.` +
            shardsAdvice(logs),
        );
      }
      done(0);
    });
