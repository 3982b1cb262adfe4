import { dirname, join, resolve } from 'node:path';
import { Command, InvalidArgumentError, Option } from 'commander';
import type { MakeCommand } from '../context.ts';
import { withElapsedTime } from '../transfer.ts';
import { integers, usageError, words } from '../usage.ts';
import { line } from '../safe-output.ts';
import { shardsAdvice } from '../shard-text.ts';
import { openSurvivingDatabase } from '../surviving-database.ts';
import { shardOption } from '../shard-flag.ts';
import { onNode } from './operate.ts';
import { type EntryFlag, recoverShard, retryShard, type ShardOptions } from './recover-shard.ts';

interface Options extends ShardOptions {
  readonly retry?: boolean;
  readonly to?: string;
  readonly id?: string;
  readonly voters?: readonly string[];
  readonly shards?: readonly number[];
  readonly databases?: readonly string[];
  readonly json?: boolean;
}

function entryFlag(text: string): EntryFlag {
  const [, group, index] = /^(?:(\d{1,5}):)?([1-9]\d{0,15})$/.exec(text) ?? [];
  if (!Number.isSafeInteger(Number(index)))
    throw new InvalidArgumentError(
      'Expected an index, such as 5211, or a Raft group and an index, such as 3:5211.',
    );
  return { group: group === undefined ? undefined : Number(group), index: Number(index) };
}

const placedAdvice = (nodeId: string, dataDir: string, voter: string): string =>
  line`The shards of ${nodeId} are copied unchanged. Stop every other surviving host, and run this command there with its own directory, its own --id and --voters ${voter}. Do not empty any host: it may have the only current replica of a shard.` +
  line`Start ${nodeId} on ${dataDir} with its usual flags and --bootstrap never. Once all hosts run, \`cluster shards\` shows which shards lack a quorum and need \`cluster recover --shard\`.`;

/** Disaster recovery after the permanent loss of a quorum. */
export const recoverCommand: MakeCommand = ({ out, err }, done) =>
  onNode(new Command('recover'))
    .description(
      'recover from permanent quorum loss: create a new cluster from the most complete surviving data directory, or recover one shard of a running cluster',
    )
    .argument('[dataDirs...]', 'data directories of stopped voters; they are not modified')
    .option('--to <dataDir>', 'new data directory')
    .option('--id <name>', 'ID of the node that will use the new directory')
    .option(
      '--voters <ids>',
      'comma-separated voter IDs of the new cluster (default: only this node); with a number of replicas, the same single ID on every host',
      words,
    )
    .option(
      '--shards <groups>',
      'comma-separated Raft group IDs of the shards (default: all that are found)',
      integers(3, 65_535),
    )
    .option(
      '--databases <dirs>',
      'comma-separated directories of the main database and of the shards, relative to each data directory (default: those that the node used)',
      words,
    )
    .addOption(shardOption().conflicts(['to', 'id', 'voters', 'shards', 'databases']))
    .addOption(
      new Option('--backup <file>', 'with --shard: restore it from this backup').conflicts(['to', 'from']),
    )
    .addOption(
      new Option(
        '--from <id>',
        'with --shard: node ID or log ID of the survivor (default: the most advanced)',
      ).conflicts('to'),
    )
    .addOption(
      new Option('--overwrite', 'with --shard and --backup: restore it although it has a quorum').conflicts([
        'to',
        'from',
      ]),
    )
    .addOption(
      new Option('--empty', 'with --shard: start it without data, if no replica is left').conflicts([
        'to',
        'from',
        'backup',
        'overwrite',
      ]),
    )
    .addOption(
      new Option(
        '--skip-entry <[group:]index>',
        'apply this entry as an error, because it ends the process or never ends (default group: that of --shard, or the main group)',
      )
        .argParser(entryFlag)
        .conflicts(['backup', 'empty', 'overwrite']),
    )
    .addOption(
      new Option('--retry', "with --shard: open this node's held or failed replica again").conflicts([
        'to',
        'from',
        'backup',
        'empty',
        'overwrite',
        'skipEntry',
        'confirm',
      ]),
    )
    .addOption(
      new Option('--confirm <code>', 'with --shard: carry out the plan that has this code').conflicts('to'),
    )
    .action(async (dataDirs: string[], options: Options) => {
      const { to: dataDir, id: nodeId, shard, shards, databases = [], json, retry, skipEntry } = options;
      if (shard !== undefined) {
        if (dataDirs.length > 0)
          throw usageError('--shard works on a running node: pass its directory as --data', 'recover');
        return done(await (retry ? retryShard : recoverShard)({ out, err }, shard, options));
      }
      if (dataDir === undefined)
        throw usageError("Required option '--to <dataDir>' not specified", 'recover');
      if (nodeId === undefined) throw usageError("Required option '--id <name>' not specified", 'recover');
      if (dataDirs.length === 0) throw usageError("Missing required argument 'dataDirs'", 'recover');
      const { voters = [nodeId] } = options;
      const { recoverLogs } = await import('@cluster/raft/node');
      const { dataFolderAt, databaseDirectoriesOf, planRecovery } = await import('@cluster/manager/node');
      const sources = await Promise.all(dataDirs.map(dataFolderAt));
      const { losses, ...plan } = await planRecovery(sources, shards, { nodeId, voters: options.voters });
      const groups = plan.logs.map(({ groupId }) => groupId);
      const recovery = recoverLogs(sources, {
        ...plan,
        dataDir,
        nodeId,
        voters,
        skipEntry: skipEntry && { groupId: skipEntry.group ?? 0, index: skipEntry.index },
        openStateMachine: async (source, { groupId }, scratch) => {
          const given = databases[groups.indexOf(groupId)];
          const recorded = (await databaseDirectoriesOf(source)).get(groupId);
          const places =
            given === undefined ? (recorded === undefined ? [] : [recorded]) : [resolve(source, given)];
          if (given === undefined && groupId === 0) places.push(join(source, 'sql'), source, dirname(source));
          if (places.length === 0)
            throw usageError(
              `Missing the database directory of shard ${groupId} in --databases, which lists those of the Raft groups ${groups.join(', ')}`,
              'recover',
            );
          return openSurvivingDatabase(places, scratch);
        },
      });
      const logs = await withElapsedTime('recovering', err, recovery);
      for (const loss of losses) err(line`Warning: ${loss}`);
      for (const { skip } of logs)
        for (const path of skip?.unchecked ?? [])
          err(
            line`Warning: the database of ${path} cannot be read, so it is unknown whether it has applied entry ${skip?.index}.`,
          );
      if (json) out(`${JSON.stringify({ dataDir, nodeId, voters, logs, losses })}\n`);
      else {
        for (const { groupId, best, found, skip } of logs) {
          for (const { dataDir: path, lastIndex, lastTerm } of found)
            out(line`Raft group ${groupId} in ${path} ends with entry ${lastIndex} of term ${lastTerm}`);
          out(
            line`Raft group ${groupId} is recovered from "${best.dataDir}". Writes after entry ${best.lastIndex} of term ${best.lastTerm} are lost, even if they were acknowledged.`,
          );
          if (skip !== undefined)
            out(
              skip.appliedIn.length > 0
                ? line`Entry ${skip.index} is not skipped, because it is applied in ${skip.appliedIn.join(', ')}.`
                : line`Entry ${skip.index} is skipped. An entry can hold the writes of several clients, and all of them fail.`,
            );
        }
        out(
          plan.addFiles !== undefined
            ? placedAdvice(nodeId, dataDir, voters.join())
            : line`Start ${nodeId} on ${dataDir} with --voters-expect ${Math.max(3, voters.length)} --bootstrap never. Start the other nodes with the same flags and empty data directories: they are promoted automatically.` +
                shardsAdvice(logs),
        );
      }
      done(0);
    });
