import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { type FileWrite, writeFileAt } from '../src/node/file-threads.ts';

const write = (given: FileWrite, next?: FileWrite): Promise<[written: number, hasNext: boolean]> =>
  new Promise((resolve, reject) =>
    writeFileAt(given, next, (error, written, hasNext = false) =>
      error ? reject(error) : resolve([written, hasNext]),
    ),
  );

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
