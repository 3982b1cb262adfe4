/** Backups on Node: writes them to a file, and sends them from the process of the node to the `backup` command. */
import { randomBytes } from 'node:crypto';
import { open, rm } from 'node:fs/promises';
import { createConnection, createServer, type Socket } from 'node:net';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { renameDurably } from '@cluster/core/node';
import { asClusterError, managerError } from '../errors.ts';
import { listenInFolder, socketOfRunning } from './data-socket.ts';

/** Writes to a temporary file first. The backup gets its name only when it is complete and on the disk. */
export async function writeBackupFile(path: string, bytes: AsyncIterable<Uint8Array>): Promise<void> {
  // A unique name, because two backups to the same path would write into the same temporary file.
  const part = `${path}.${randomBytes(4).toString('hex')}.part`;
  const file = await open(part, 'w', 0o600).catch((cause: unknown) => {
    throw managerError('MANAGER_BACKUP_FAILED', `${path} cannot be written.`, { cause });
  });
  try {
    for await (const piece of bytes) await file.appendFile(piece);
    await file.sync();
    await file.close();
    await renameDurably(part, path);
  } catch (error) {
    await file.close().catch(() => undefined);
    await rm(part, { force: true });
    throw asClusterError(error);
  }
}

const socketName = 'backup.sock';
const answers = { bytes: 1, error: 2 };

/**
 * Serves backups of the running node to the `backup` command, on a socket in the data directory.
 *
 * @param backup creates a new backup for each request.
 * @returns a function that closes the socket.
 */
export async function serveBackups(
  dataDir: string,
  backup: (signal: AbortSignal) => AsyncIterable<Uint8Array>,
): Promise<() => Promise<void>> {
  if (process.platform === 'win32') return async () => undefined;
  const open = new Set<Socket>();
  const server = createServer((socket) => {
    open.add(socket);
    const gone = new AbortController();
    socket.on('close', () => {
      open.delete(socket);
      gone.abort();
    });
    // The reader is gone, so the error has no receiver.
    socket.on('error', () => undefined);
    pipeline(Readable.from(answer(backup(gone.signal))), socket).catch(() => undefined);
  });
  const close = await listenInFolder(server, dataDir, socketName);
  return async () => {
    for (const socket of open) socket.destroy();
    await close();
  };
}

/** The first byte tells what follows: a backup, or the text of an error. An error in the middle truncates the backup, which the reader notices. */
async function* answer(bytes: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let hasBegun = false;
  try {
    for await (const piece of bytes) {
      if (!hasBegun) yield Uint8Array.of(answers.bytes);
      hasBegun = true;
      yield piece;
    }
  } catch (error) {
    if (hasBegun) throw error;
    yield Uint8Array.of(answers.error);
    yield new TextEncoder().encode(asClusterError(error).line);
  }
}

/**
 * Streams a backup from the local node that is running on this data directory.
 * @throws ClusterError `MANAGER_BACKUP_FAILED`
 */
export async function* backupOfRunning(dataDir: string): AsyncGenerator<Uint8Array> {
  const { path, folder } = await socketOfRunning(dataDir, socketName).catch((cause: unknown) => {
    throw managerError('MANAGER_BACKUP_FAILED', `${dataDir} is not a data directory.`, { cause });
  });
  const socket = createConnection(path);
  try {
    const chunks = socket[Symbol.asyncIterator]() as AsyncIterableIterator<Buffer>;
    const first = await chunks.next().catch((cause: unknown) => {
      throw managerError('MANAGER_BACKUP_FAILED', `No node is running on ${dataDir}.`, { cause });
    });
    if (first.done === true) throw managerError('MANAGER_BACKUP_FAILED', 'The node closed the connection.');
    if (first.value[0] !== answers.bytes) {
      const text = Buffer.concat([first.value.subarray(1), await buffer(chunks)]).toString('utf8');
      throw managerError('MANAGER_BACKUP_FAILED', text);
    }
    yield first.value.subarray(1);
    yield* chunks;
  } finally {
    // If the reader stops early, e.g. because its disk is full, the node must stop too.
    socket.destroy();
    await folder?.close();
  }
}
