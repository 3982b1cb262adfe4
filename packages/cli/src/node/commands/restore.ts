import { Command } from 'commander';
import type { MakeCommand } from '../context.ts';
import { withElapsedTime } from '../transfer.ts';
import { integers, usageError, words } from '../usage.ts';
import { line } from '../safe-output.ts';
import { shardsAdvice } from '../shard-text.ts';

interface Options {
  readonly id: string;
  readonly voters?: readonly string[];
  readonly hosts?: readonly string[];
  readonly empty?: readonly number[];
  readonly json?: boolean;
}

/** Bootstraps a cluster from a backup. */
export const restoreCommand: MakeCommand = ({ out, err }, done) =>
  new Command('restore')
    .description('create a data directory for a new cluster from a backup; run it once per voter or host')
    .argument('<file>', 'backup file, or - for standard input')
    .argument('<dataDir>', 'new or empty data directory, such as a fresh volume')
    .requiredOption('--id <name>', 'ID of the node that will use the directory')
    .option(
      '--voters <ids>',
      'comma-separated voter IDs of the new cluster, identical for every node (default with --hosts: the first three by ID)',
      words,
    )
    .option(
      '--hosts <ids>',
      'for a backup with a number of replicas: comma-separated IDs of the nodes that share the shards, identical for every node',
      words,
    )
    .option(
      '--empty <groups>',
      'for a partial backup: comma-separated Raft group numbers of the shards that it lacks, which start empty',
      integers(1, 0xffff_ffff),
    )
    .option('--json', 'print one line of JSON')
    .action(
      async (file: string, dataDir: string, { id: nodeId, empty, hosts, voters: given, json }: Options) => {
        if (given === undefined && hosts === undefined)
          throw usageError("Required option '--voters <ids>' not specified", 'restore');
        const { restoreHost } = await import('@cluster/manager/node');
        const onWarning = (message: string): void => err(line`Warning: ${message}`);
        const { logs, placement, voters } = await withElapsedTime(
          'restoring',
          err,
          restoreHost(file === '-' ? process.stdin : file, {
            dataDir,
            nodeId,
            empty,
            hosts,
            voters: given,
            onWarning,
          }),
        );
        if (json) out(`${JSON.stringify({ dataDir, nodeId, voters, logs, ...placement })}\n`);
        else {
          for (const { groupId, index, takenAt } of logs)
            out(line`Raft group ${groupId}: restored up to entry ${index}, backed up on ${takenAt}`);
          out(
            placement !== null
              ? line`${nodeId} has ${logs.length - 1} of ${placement.count} shards. Restore the same backup with the same lists on each of ${placement.hosts.join(', ')}.` +
                  line`Start ${nodeId} on ${dataDir} with --bootstrap never, --voters-expect, --shards ${placement.count} and --replicas ${placement.replicas}. If its main database is in another directory, empty that directory.`
              : line`Start ${nodeId} on ${dataDir} with --bootstrap never, and with --voters-expect or --voters ${voters.join(',')}. If its database is in another directory, empty that directory: the database is rebuilt from the Raft log.` +
                  shardsAdvice(logs),
          );
        }
        done(0);
      },
    );
