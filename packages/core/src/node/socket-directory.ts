import { constants } from 'node:fs';
import { mkdtemp, open, rmdir, symlink, unlink } from 'node:fs/promises';
import { join, resolve } from 'node:path';

/** The path of a Unix socket is limited to 107 bytes on Linux and 103 on macOS. */
const socketPathBytesMax = 100;

/** A path to a directory that is short enough for the Unix sockets in it. It is valid until `close()`. */
export interface SocketDirectory {
  readonly path: string;
  close(): Promise<void>;
}

/**
 * Returns the directory's own path if it is short enough. Otherwise it uses a file descriptor on Linux, and a private symbolic link
 * in /tmp elsewhere.
 * @param nameBytes the length of the longest socket name.
 */
export async function socketDirectory(directory: string, nameBytes: number): Promise<SocketDirectory> {
  const path = resolve(directory);
  if (Buffer.byteLength(path) + 1 + nameBytes <= socketPathBytesMax || process.platform === 'win32')
    return { path, close: () => Promise.resolve() };
  if (process.platform === 'linux') {
    const handle = await open(path, constants.O_RDONLY | constants.O_DIRECTORY);
    return { path: `/proc/self/fd/${handle.fd}`, close: () => handle.close() };
  }
  // Not os.tmpdir(), which takes half of the limit on macOS.
  const parent = await mkdtemp('/tmp/cluster-');
  const link = join(parent, 'd');
  await symlink(path, link);
  // The system's cleanup of /tmp may have removed them already.
  const close = (): Promise<void> =>
    unlink(link)
      .then(() => rmdir(parent))
      .catch(() => undefined);
  return { path: link, close };
}
