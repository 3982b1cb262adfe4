import { dirname, resolve } from 'node:path';
import type { RestoredHost, RestorePoint } from '@cluster/manager/node';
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
import type { MakeCommand } from '../context.ts';
import { withElapsedTime } from '../transfer.ts';
import { integers, usageError, words } from '../usage.ts';
import { line } from '../safe-output.ts';
import { shardsAdvice } from '../shard-text.ts';

interface Options extends ArchiveFlags {
  readonly id: string;
  readonly voters?: readonly string[];
  readonly hosts?: readonly string[];
  readonly empty?: readonly number[];
  readonly json?: boolean;
}

/** Bootstraps a cluster from a backup. */
export const restoreCommand: MakeCommand = ({ out, err }, done) =>
  withArchiveFlags(new Command('restore'))
    .description(
      'create a data directory for a new cluster from a backup or an archive; run it once per voter or host',
    )
    .argument(
      '<source>',
      'backup file, - for standard input, or with --at the directory or URL of an archive',
    )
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
    .action(async (source: string, dataDir: string, options: Options) => {
      const { at, id: nodeId, empty, hosts, voters: given, json } = options;
      if (given === undefined && hosts === undefined)
        throw usageError("Required option '--voters <ids>' not specified", 'restore');
      requireTime(isUrl(source) || isDirectory(source), options, 'restore');
      const { backupAt, restoreHost } = await import('@cluster/manager/node');
      const onWarning = (message: string): void => err(line`Warning: ${message}`);
      const host = { dataDir, nodeId, empty, hosts, voters: given, onWarning };
      const { logs, placement, point, voters }: RestoredHost & { readonly point?: RestorePoint } =
        at === undefined
          ? await withElapsedTime(
              'restoring',
              err,
              restoreHost(source === '-' ? process.stdin : source, host),
            )
          : await readingArchive('restoring', options, err, async (reading) => {
              // The system's temporary directory may be in memory, or read-only.
              const tmpDir = isDirectory(dataDir) ? dataDir : dirname(resolve(dataDir));
              const backup = backupAt(source, at, { ...reading, tmpDir });
              const chosen = await backup.point();
              await compareEngines(chosen, onWarning);
              return { ...(await restoreHost(backup, host)), point: chosen };
            });
      if (json) out(`${JSON.stringify({ dataDir, nodeId, voters, point, logs, ...placement })}\n`);
      else {
        if (point !== undefined) out(pointText(point));
        if (point !== undefined && (placement?.hosts ?? voters).length > 1)
          out(line`Restore the other nodes with --timeline ${point.timeline} --at ${point.id}`);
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
    });

async function compareEngines(point: RestorePoint, onWarning: (message: string) => void): Promise<void> {
  if (point.engine?.startsWith('SQLite ') !== true) return;
  const { engineWarning } = await import('@cluster/manager/node/support');
  // A restore does not need the optional SQL package.
  const sql = await import('@cluster/sql/support').catch(() => null);
  const warning = sql && engineWarning(point, `SQLite ${sql.sqliteVersion()}`);
  if (warning !== null) onWarning(warning);
}
