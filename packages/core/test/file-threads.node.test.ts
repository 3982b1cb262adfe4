import { execFileSync } from 'node:child_process';
import { closeSync, constants, mkdtempSync, open, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { type FileWrite, syncFile, writeFileAt } from '../src/node/file-threads.ts';

const sync = promisify(syncFile);
const write = (given: FileWrite, next?: FileWrite): Promise<[written: number, hasNext: boolean]> =>
  new Promise((resolve, reject) =>
    writeFileAt(given, next, (error, written, hasNext = false) =>
      error ? reject(error) : resolve([written, hasNext]),
    ),
  );

it.skipIf(process.platform === 'win32')("writes and syncs while libuv's pool is blocked", async () => {
  const dir = mkdtempSync(join(tmpdir(), 'file-threads-'));
  const [log, pipe] = [join(dir, 'log'), join(dir, 'pipe')];
  const descriptor = openSync(log, 'w');
  execFileSync('mkfifo', [pipe]);
  // Opening a pipe blocks a thread of the pool until it has a writer.
  const blocked = Array.from({ length: Number(process.env['UV_THREADPOOL_SIZE'] ?? 4) }, () =>
    promisify(open)(pipe, 'r'),
  );
  onTestFinished(async () => {
    const writer = openSync(pipe, constants.O_RDWR);
    for (const one of [...(await Promise.all(blocked)), writer]) closeSync(one);
    rmSync(dir, { recursive: true });
  });
  let isOnline = false;
  await expect
    .poll(() => {
      syncFile(descriptor, () => (isOnline = true));
      return isOnline;
    })
    .toBe(true);

  const bytes = Uint8Array.of(0, 1, 2, 3).subarray(1, 3);
  expect(await write({ descriptor, position: 1, bytes })).toEqual([2, false]);
  await sync(descriptor);
  expect([...readFileSync(log)]).toEqual([0, 1, 2]);
  const readOnly = openSync(log, 'r');
  await expect(write({ descriptor: readOnly, position: 0, bytes })).rejects.toMatchObject({
    code: 'EBADF',
  });
  closeSync(readOnly);
});

it('attempts the next write only after the whole first one has succeeded', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'file-threads-'));
  const [log, mark] = [join(dir, 'log'), join(dir, 'mark')];
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const writesTo = (path: string, flags: string) => {
    const descriptor = openSync(path, flags);
    onTestFinished(() => closeSync(descriptor));
    return (...bytes: number[]): FileWrite => ({ descriptor, position: 1, bytes: Uint8Array.from(bytes) });
  };
  const [frame, next, readOnly] = [writesTo(log, 'w'), writesTo(mark, 'w'), writesTo(log, 'r')];
  await expect.poll(async () => (await write(frame(1, 2), next(7)))[1]).toBe(true);
  expect([[...readFileSync(log)], [...readFileSync(mark)]]).toEqual([
    [0, 1, 2],
    [0, 7],
  ]);

  await expect(write(readOnly(3), next(8))).rejects.toMatchObject({ code: 'EBADF' });
  const [written, hasNext] = await write({ ...frame(), bytes: new Uint8Array(5 << 20).fill(4) }, next(9));
  expect([written, hasNext]).toEqual([4 << 20, false]);
  expect([...readFileSync(mark)]).toEqual([0, 7]);
  expect(await write(frame(5), readOnly(6))).toEqual([1, true]);
  expect([...readFileSync(log).subarray(0, 3)]).toEqual([0, 5, 4]);
});
