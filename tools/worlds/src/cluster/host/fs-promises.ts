/** Replaces `node:fs/promises` by synchronous calls, so that no real I/O completes between the events of the simulation. */
import * as fs from 'node:fs';

export * from 'node:fs/promises';

const promised =
  <Args extends unknown[], Result>(call: (...args: Args) => Result) =>
  async (...args: Args): Promise<Result> =>
    call(...args);

export const copyFile = promised(fs.copyFileSync);
export const mkdir = promised(fs.mkdirSync);
export const readdir = promised(fs.readdirSync);
export const readFile = promised(fs.readFileSync);
export const rename = promised(fs.renameSync);
export const rm = promised(fs.rmSync);
export const stat = promised(fs.statSync);
export const unlink = promised(fs.unlinkSync);
export const writeFile = promised(fs.writeFileSync);

export async function open(path: string, flags: fs.OpenMode = 'r', mode?: fs.Mode): Promise<object> {
  const fd = fs.openSync(path, flags, mode);
  let isOpen = true;
  return {
    fd,
    read: async (buffer: Buffer, offset: number, length: number, position: number) => ({
      buffer,
      bytesRead: fs.readSync(fd, buffer, offset, length, position),
    }),
    appendFile: async (bytes: Uint8Array) => fs.appendFileSync(fd, bytes),
    writeFile: async (bytes: Uint8Array) => fs.writeFileSync(fd, bytes),
    stat: async (options?: fs.StatOptions) => fs.fstatSync(fd, options),
    truncate: async (length: number) => fs.ftruncateSync(fd, length),
    sync: async () => undefined,
    datasync: async () => undefined,
    close: async () => {
      if (isOpen) fs.closeSync(fd);
      isOpen = false;
    },
  };
}
