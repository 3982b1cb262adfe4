/** Opens a user's SQLite file for reading, in whatever state a crash has left it, and without changing it. */
import { constants, existsSync, realpathSync, statSync } from 'node:fs';
import { chmod, copyFile, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { describeError } from '@cluster/core/support';
import { DatabaseFile } from '../sqlite/driver.ts';

/** SQLite's messages for a database that it could read only after a write. */
const needsWrite = /readonly database|unable to open database file/;

/**
 * Returns a connection inside a read transaction, which `cleanup` closes. The file is read in place if possible, because only SQLite's
 * locks give a consistent view of a database that is in use.
 */
export async function openSource(given: string, cleanup: AsyncDisposableStack): Promise<DatabaseFile> {
  const path = realpathSync(given);
  const [hasWal, hasIndex] = [existsSync(`${path}-wal`), existsSync(`${path}-shm`)];
  const begin = (location: string, readOnly: boolean): DatabaseFile => {
    const database = cleanup.adopt(new DatabaseFile(location, { readOnly, timeout: 5000 }), (one) =>
      one.close(),
    );
    database.exec('BEGIN');
    database.scalar('SELECT count(*) FROM sqlite_schema');
    return database;
  };
  // Without its index, no other connection shares the WAL, and a reader would create one.
  if (hasIndex || !hasWal) {
    if (!hasWal) cleanup.defer(() => removeEmptyWal(path));
    try {
      return begin(hasIndex && hasWal ? `${pathToFileURL(path).href}?readonly_shm=1` : path, true);
    } catch (error) {
      if (!needsWrite.test(describeError(error)) || !statSync(path).isFile()) throw error;
    }
  }
  const files = ['', '-journal', '-wal'].filter((suffix) => existsSync(`${path}${suffix}`));
  try {
    const copy = await copyOf(path, files, cleanup);
    const database = begin(copy, false);
    // Where open files can be removed, a process that is killed then leaves no copy behind.
    await rm(dirname(copy), { recursive: true }).catch(() => undefined);
    return database;
  } catch (cause) {
    const what =
      files.length > 1
        ? `its journal ${path}${files.at(-1)} has to be recovered`
        : 'it cannot be read in place';
    throw new Error(`${what}, and using a copy in ${tmpdir()} failed: ${describeError(cause)}`, { cause });
  }
}

async function copyOf(
  path: string,
  files: readonly string[],
  cleanup: AsyncDisposableStack,
): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'cluster-import-'));
  cleanup.defer(() => rm(directory, { recursive: true, force: true }));
  const copy = join(directory, 'source.db');
  const state = (): string =>
    files
      .map((suffix) => statSync(`${path}${suffix}`, { bigint: true }))
      .map(({ size, mtimeNs }) => `${size} ${mtimeNs}`)
      .join();
  const before = state();
  for (const suffix of files) {
    await copyFile(`${path}${suffix}`, `${copy}${suffix}`, constants.COPYFILE_FICLONE);
    await chmod(`${copy}${suffix}`, 0o600);
  }
  if (state() !== before) throw new Error('another program changed the database meanwhile');
  return copy;
}

/** A read-only connection creates a WAL and its index, but only a writable one removes them, if it is the last to close. */
function removeEmptyWal(path: string): void {
  if (statSync(`${path}-wal`, { throwIfNoEntry: false })?.size !== 0) return;
  let database: DatabaseFile | undefined;
  try {
    database = new DatabaseFile(path);
    database.scalar('SELECT count(*) FROM sqlite_schema');
  } catch {
    // The empty files do no harm.
  } finally {
    database?.close();
  }
}
