/**
 * Binds each database directory to one Raft group. A database stores only its applied index, so it would apply the log of any group on top
 * of its rows. The marker is in the directory, so that it moves with the data.
 */
import { readdir, readFile, rm } from 'node:fs/promises';
import { basename, dirname, join, relative, resolve } from 'node:path';
import { promisify } from 'node:util';
import { describeError, type Logger } from '@cluster/core';
import { fileDisk, makeFolder } from '@cluster/core/node';
import { encodeJson } from '@cluster/core/support';
import * as z from 'zod';
import { replaceStateFile } from '../base/state-file.ts';
import { managerError } from '../errors.ts';
import { mainGroup } from '../replication/durable-state.ts';
import type { DatabaseDirectories } from '../replication/raft-groups.ts';

const databasesFile = 'databases.json';
const databasesSchema = z.record(z.string(), z.string());
const markerSchema = z.object({ group: z.int().min(0) });

/** Custom databases may have their `logDir` side by side in one directory. */
const markerOf = (logDir: string): string =>
  basename(logDir) === 'log' ? resolve(logDir, '..', 'group.json') : `${resolve(logDir)}.group.json`;

const describeGroup = (group: number): string =>
  group === mainGroup ? 'the main database' : `the shard with Raft group ${group}`;

const describeMismatch = (directory: string, owner: number, group: number): string =>
  `The database directory ${directory} belongs to ${describeGroup(owner)}, not to ${describeGroup(group)}.`;

/**
 * Checks all directories, and changes none.
 * @param logDirs the `logDir` of each database, by Raft group.
 * @throws ClusterError `MANAGER_DATA_FOREIGN`, `MANAGER_DATA_UNREADABLE`
 */
export async function checkDatabaseDirectories(
  dataDir: string,
  logDirs: ReadonlyMap<number, string>,
  logger: Logger,
): Promise<DatabaseDirectories> {
  const recorded = await databaseDirectoriesOf(dataDir);
  const claims = Array.from(logDirs, ([group, logDir]) => ({ group, marker: markerOf(logDir) }));
  const empty: typeof claims = [];
  const unmarked: typeof claims = [];
  for (const { group, marker } of claims) {
    const directory = dirname(marker);
    const marked = await groupIn(marker);
    const isShared = claims.filter((other) => dirname(other.marker) === directory).length > 1;
    // Releases 0.5 to 0.7 wrote no marker, but recorded where each group was at their last start.
    const former = [...recorded].flatMap(([id, path]) => (path === directory ? id : []));
    const owner =
      marked ??
      (former.includes(group) || (isShared && former.some((id) => logDirs.has(id)))
        ? group
        : (former[0] ?? group));
    if (!(await holdsData(marker))) empty.push({ group, marker });
    else if (owner !== group)
      throw managerError('MANAGER_DATA_FOREIGN', describeMismatch(directory, owner, group), {
        advice: `Give each database the group and the directory that it had, which ${marked === null ? join(dataDir, databasesFile) : marker} records. No data has changed. If that setting was wrong from this node's first start, empty all its directories instead.`,
      });
    if (marked !== group && claims.filter((other) => other.marker === marker).length === 1)
      unmarked.push({ group, marker });
  }
  // A node must be able to start on a full disk.
  const warn =
    (message: string) =>
    (error: unknown): void =>
      logger.log('warn', message, { error: describeError(error) });
  const mark = ({ group, marker }: (typeof claims)[number]): Promise<void> =>
    promisify(makeFolder)(dirname(marker))
      .then(() => replaceStateFile(fileDisk(dirname(marker)), basename(marker), encodeJson({ group })))
      .catch(warn('cannot record the Raft group in a database directory'));
  const bind = async (group: number): Promise<void> => {
    const own = claims.find((one) => one.group === group);
    const marked = own && (await groupIn(own.marker));
    if (own === undefined || marked === group) return;
    if (marked == null || !(await holdsData(own.marker))) return mark(own);
    throw managerError('MANAGER_DATA_FOREIGN', describeMismatch(dirname(own.marker), marked, group), {
      advice: 'Move that directory away. No data has changed.',
    });
  };
  const claim = async (later: readonly number[] = []): Promise<void> => {
    await Promise.all(unmarked.filter(({ group }) => !later.includes(group)).map(mark));
    await recordDirectories(
      dataDir,
      recorded,
      new Map(claims.map(({ group, marker }) => [group, dirname(marker)])),
    ).catch(warn('cannot record the database directories: `cluster recover` will need --databases'));
  };
  const unclaim = async (unused: typeof claims): Promise<void> => {
    for (const { marker } of unused) await rm(marker, { force: true });
    const all = [...(await databaseDirectoriesOf(dataDir))];
    await writeDirectories(
      dataDir,
      all.filter(([id]) => !unused.some(({ group }) => group === id)),
    );
  };
  return {
    replaced: empty.flatMap(({ group, marker }) =>
      recorded.has(group) && recorded.get(group) !== dirname(marker) ? group : [],
    ),
    claim,
    bind,
    unclaim: (isLogEmpty) =>
      unclaim(empty.filter(({ group }) => isLogEmpty(group))).catch(
        warn('cannot release the unused database directories'),
      ),
  };
}

async function groupIn(marker: string): Promise<number | null> {
  try {
    return markerSchema.parse(JSON.parse(await readFile(marker, 'utf8'))).group;
  } catch (cause) {
    const { code = 'it is corrupt' } = cause as NodeJS.ErrnoException;
    if (code === 'ENOENT' || code === 'ENOTDIR') return null;
    throw managerError(
      'MANAGER_DATA_UNREADABLE',
      `Cannot read the Raft group of a database from ${marker} (${code}).`,
      {
        cause,
        advice:
          'Check the permissions. If the file is corrupt, make sure that the database has its former group, and delete the file.',
      },
    );
  }
}

const holdsData = async (marker: string): Promise<boolean> =>
  (await readdir(dirname(marker)).catch(() => [])).some(
    (name) => name !== basename(marker) && name !== 'lost+found',
  );

/** For `cluster recover`, which also recovers retired shards. The paths are relative, so that a volume can move. */
async function recordDirectories(
  dataDir: string,
  recorded: ReadonlyMap<number, string>,
  current: ReadonlyMap<number, string>,
): Promise<void> {
  if ([...current].every(([group, directory]) => recorded.get(group) === directory)) return;
  const used = new Set(current.values());
  const all = [...[...recorded].filter(([, directory]) => !used.has(directory)), ...current];
  await writeDirectories(dataDir, all);
}

async function writeDirectories(dataDir: string, all: readonly (readonly [number, string])[]): Promise<void> {
  const paths = all.map(([group, directory]) => [group, relative(dataDir, directory)]);
  await replaceStateFile(fileDisk(dataDir), databasesFile, encodeJson(Object.fromEntries(paths)));
}

/** The database directories of the node on this data directory, by Raft group. Release 0.4 did not record them. */
export async function databaseDirectoriesOf(dataDir: string): Promise<ReadonlyMap<number, string>> {
  try {
    const paths = databasesSchema.parse(JSON.parse(await readFile(join(dataDir, databasesFile), 'utf8')));
    return new Map(Object.entries(paths).map(([group, path]) => [Number(group), resolve(dataDir, path)]));
  } catch {
    return new Map();
  }
}
