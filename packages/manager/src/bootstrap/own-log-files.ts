/** The files in the folder of a node by which it knows whether it has a log of its own. */
import { type Disk, type DiskFile, toPromise } from '@cluster/core';

/** The file says that the node has given up its own log for that of others, so it must not begin another one by itself. */
const joinedFile = 'joined';
const logFolders = ['.', 'records', 'shards'].flatMap((name) => [`${name}/wal`, `${name}/snapshots`]);

/** An absent folder is an empty one. */
const namesIn = (disk: Disk, folder: string): Promise<readonly string[]> =>
  toPromise<readonly string[]>((done) => disk.list(folder, done)).catch(() => []);

/** Whether the node has given up its own log for that of others. */
export const hasJoinedOthers = async (disk: Disk): Promise<boolean> =>
  (await namesIn(disk, '')).includes(joinedFile);

/** Whether there are files of a replicated log, perhaps of a node that still waits to be added. */
export const holdsLog = async (disk: Disk): Promise<boolean> => (await namesIn(disk, 'wal')).length > 0;

/** Removes the logs, into which nothing was ever written. After a crash in between, the next start does the same. */
export async function resetLogs(disk: Disk, hasJoined: boolean): Promise<void> {
  const remove = (path: string): Promise<void> => toPromise((done) => disk.remove(path, done));
  if (hasJoined) {
    const file = await toPromise<DiskFile>((done) => disk.open(joinedFile, { create: true }, done));
    await toPromise<void>((done) => file.close(done));
    await toPromise<void>((done) => disk.syncDirectory('', done));
  }
  for (const folder of logFolders)
    // From the end, so that what a crash leaves is the beginning of a log.
    for (const name of (await namesIn(disk, folder)).toReversed()) await remove(`${folder}/${name}`);
  if (!hasJoined && (await hasJoinedOthers(disk))) await remove(joinedFile);
}
