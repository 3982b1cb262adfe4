import { execFileSync } from 'node:child_process';
import { closeSync, constants, mkdtempSync, open, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { syncFile, writeFileAt } from '../src/node/file-threads.ts';

const sync = promisify(syncFile);
const write = promisify(writeFileAt);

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
  expect(await write({ descriptor, position: 1, bytes }, undefined)).toBe(2);
  await sync(descriptor);
  expect([...readFileSync(log)]).toEqual([0, 1, 2]);
  const readOnly = openSync(log, 'r');
  await expect(write({ descriptor: readOnly, position: 0, bytes }, undefined)).rejects.toMatchObject({
    code: 'EBADF',
  });
  closeSync(readOnly);
});
