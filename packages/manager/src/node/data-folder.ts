/** The data folder of a node. Before anything uses it, it exists, is writable, and belongs to this node. */
import { constants } from 'node:fs';
import { access, open, readFile, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { ClusterError } from '@cluster/core';
import { fileDisk, type FolderLock, lockFolder, makeFolder, renameDurably } from '@cluster/core/node';
import * as z from 'zod';
import { holdsLog as holdsLogOn } from '../bootstrap/own-log-files.ts';
import { managerError } from '../errors.ts';

/** The owner of a data folder. The first start in the folder writes it down. */
export interface FolderOwner {
  readonly clusterName: string;
  readonly nodeId: string;
}

const identityFile = 'identity.json';
const format = 1;
const identitySchema = z.object({ format: z.int(), cluster: z.string(), node: z.string() });

/**
 * Creates the folder, writes down its owner, and locks it until it is released.
 * @throws ClusterError `MANAGER_DATA_UNREADABLE`, `MANAGER_DATA_LOCKED`, `MANAGER_DATA_FOREIGN`
 */
export async function takeDataFolder(path: string, owner: FolderOwner): Promise<FolderLock> {
  const lock = await lockDataFolder(path, owner.nodeId);
  try {
    const before = await ownerOfFolder(path);
    if (before === null) await writeOwner(path, owner);
    else if (before.nodeId !== owner.nodeId || before.clusterName !== owner.clusterName)
      throw managerError(
        'MANAGER_DATA_FOREIGN',
        `The data folder ${path} belongs to ${describeOwner(before)}, and this is ${describeOwner(owner)}.`,
      );
    return lock;
  } catch (error) {
    await lock.release();
    throw unreadable(path, error);
  }
}

/** The owner of a folder; null where no node has started, or only a node of a release that did not write it down. */
export async function ownerOfFolder(path: string): Promise<FolderOwner | null> {
  const text = await readFile(join(path, identityFile), 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT' || error.code === 'ENOTDIR') return null;
    throw unreadable(path, error);
  });
  if (text === null) return null;
  const identity = identityIn(text);
  if (identity === null)
    throw managerError('MANAGER_DATA_UNREADABLE', `${join(path, identityFile)} does not say whose it is.`);
  if (identity.format > format)
    throw managerError('MANAGER_DATA_UNREADABLE', `The data folder ${path} is of a later release.`, {
      advice: 'Start that release, or give this node an empty data folder.',
    });
  return { clusterName: identity.cluster, nodeId: identity.node };
}

/** Whether the folder has the files of a replicated log, perhaps of a node that still waits to be added. */
export const holdsLog = (path: string): Promise<boolean> => holdsLogOn(fileDisk(path));

const nameOfLogFolder = 'log';

/**
 * The folder that holds the log, where a person names a folder: the log of `sqlite({ dir })` is in `<dir>/log`, and commands take either.
 */
export async function dataFolderAt(path: string): Promise<string> {
  const inner = join(path, nameOfLogFolder);
  return !(await holdsLog(path)) && (await holdsLog(inner)) ? inner : path;
}

/**
 * The folder for the log of a database that keeps it beside its data. A log that was restored into the folder of the database itself is used
 * there.
 * @throws ClusterError `MANAGER_DATA_UNREADABLE` when both folders hold a log.
 */
export async function folderBesideDatabase(logDir: string): Promise<string> {
  const folder = dirname(logDir);
  if (basename(logDir) !== nameOfLogFolder || !(await holdsLog(folder))) return logDir;
  if (!(await holdsLog(logDir))) return folder;
  throw managerError(
    'MANAGER_DATA_UNREADABLE',
    `There is a log in ${folder}, and another one in ${logDir}.`,
    {
      advice: `Decide which one counts, and move the other one away: ${join(folder, 'wal')} and what is beside it, or ${logDir}. To restore a backup, name a new folder.`,
    },
  );
}

async function lockDataFolder(path: string, nodeId: string): Promise<FolderLock> {
  try {
    await promisify(makeFolder)(path);
    if (!(await stat(path)).isDirectory()) throw new Error('it is no folder');
    await access(path, constants.R_OK | constants.W_OK | constants.X_OK);
    return await lockFolder(path, { name: 'node', owner: `node ${nodeId}` });
  } catch (cause) {
    if (ClusterError.is(cause) && cause.code === 'DISK_LOCKED')
      throw managerError('MANAGER_DATA_LOCKED', cause.message, { cause });
    throw unreadable(path, cause);
  }
}

/** Writes the whole file or nothing. After a crash in between, the folder has no owner, and the next start sets it. */
async function writeOwner(path: string, { clusterName, nodeId }: FolderOwner): Promise<void> {
  const name = join(path, identityFile);
  const file = await open(`${name}.new`, 'w', 0o600);
  try {
    await file.writeFile(`${JSON.stringify({ format, cluster: clusterName, node: nodeId })}\n`);
    await file.sync();
  } finally {
    await file.close();
  }
  await renameDurably(`${name}.new`, name);
}

function identityIn(text: string): z.infer<typeof identitySchema> | null {
  try {
    return identitySchema.parse(JSON.parse(text));
  } catch {
    return null;
  }
}

const describeOwner = ({ clusterName, nodeId }: FolderOwner): string =>
  `node ${nodeId} of cluster ${clusterName}`;

function unreadable(path: string, cause: unknown): ClusterError {
  if (ClusterError.is(cause)) return cause;
  const { code, message } = cause as NodeJS.ErrnoException;
  return managerError(
    'MANAGER_DATA_UNREADABLE',
    `The data folder ${path} cannot be used (${code ?? message}).`,
    { cause },
  );
}
