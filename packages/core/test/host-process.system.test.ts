/** Running inside someone else's process: under node:cluster, with AsyncLocalStorage, and on other operating systems. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { execFile } from 'node:child_process';
import { getEventListeners } from 'node:events';
import { mkdtemp, readdir, realpath, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { lockFolder, socketDirectory, withoutAsyncContext } from '@cluster/core/node/support';
import { interruptible } from '@cluster/core/support';
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';

let directory: string;
beforeEach(async () => void (directory = await mkdtemp(join(tmpdir(), 'core-host-'))));
afterEach(() => rm(directory, { recursive: true, force: true }));

it(
  'gives each worker of node:cluster its own sockets, unknown to the primary',
  { timeout: 60_000 },
  async () => {
    const flags = ['--import=tsx', '--conditions=@cluster/source', 'cluster-worker.ts', directory];
    const { stdout } = await promisify(execFile)(process.execPath, flags, { cwd: import.meta.dirname });
    const { results, listening } = JSON.parse(stdout) as {
      results: Record<string, unknown>[];
      listening: number;
    };
    const distinct = (name: string): Set<unknown> => new Set(results.map((result) => result[name]));
    expect([distinct('tcp').size, distinct('udp').size, listening]).toEqual([2, 2, 0]);
    expect(distinct('lock')).toEqual(new Set(['held', 'DISK_LOCKED']));
  },
);

it('locks a directory with a long path where there is no /proc, and removes its temporary link', async () => {
  const { platform } = process;
  Object.defineProperty(process, 'platform', { value: 'darwin' });
  onTestFinished(() => void Object.defineProperty(process, 'platform', { value: platform }));
  const long = join(directory, 'p'.repeat(120));
  const lock = await lockFolder(long, { name: 'test', owner: 'the first' });
  await expect(lockFolder(long, { name: 'test', owner: 'the second' })).rejects.toThrow(
    /in use by the first/,
  );
  await lock.release();
  const short = await socketDirectory(long, 10);
  expect(await realpath(short.path)).toBe(await realpath(long));
  await short.close();
  await expect(readdir(join(short.path, '..'))).rejects.toMatchObject({ code: 'ENOENT' });
});

it('runs detached work without the context of its caller or of earlier work', async () => {
  const user = new AsyncLocalStorage<string>();
  onTestFinished(() => user.disable());
  withoutAsyncContext(() => user.enterWith('bob'));
  const seen = await user.run('alice', async () => [
    await withoutAsyncContext(() => Promise.resolve().then(() => user.getStore())),
    user.getStore(),
  ]);
  expect(seen).toEqual([undefined, 'alice']);
});

/** Runs a module with Node's own type stripping, which needs no permission. */
async function printedBy(program: string, ...flags: string[]): Promise<string> {
  const args = ['--conditions=@cluster/source', ...flags, '--input-type=module', '--eval', program];
  return (await promisify(execFile)(process.execPath, args, { cwd: import.meta.dirname })).stdout.trim();
}

it.each([[[]], [['--no-async-context-frame']]])(
  'keeps no context of the request that imported it, started it or set a timer %j',
  { timeout: 60_000 },
  async (flags) => {
    const program = `
      const user = new (await import('node:async_hooks')).AsyncLocalStorage();
      const print = () => console.log(user.getStore());
      await user.run('ann', async () => {
        const { systemClock } = await import('@cluster/core/node');
        const { callUser, startWithSignal } = await import('@cluster/core/support');
        callUser(undefined, 'print', print);
        systemClock.setTimer(0, print);
        await startWithSignal({}, () => (setImmediate(print), { stop() {} }));
      });`;
    expect(await printedBy(program, ...flags)).toBe('undefined\nundefined\nundefined');
  },
);

it("names Node's permission model when it locks an existing directory", { timeout: 60_000 }, async () => {
  const program = `
    const { lockFolder } = await import('@cluster/core/node/support');
    await lockFolder(${JSON.stringify(directory)}, { name: 'a', owner: 'a' }).catch(({ line }) => console.log(line));`;
  const flags = ['--permission', '--allow-fs-read=*', '--allow-fs-write=*', '--allow-net'];
  expect(await printedBy(program, ...flags)).toMatch(/^DISK_PERMISSION: .* permission model disables fsync/);
});

it('names the missing grant when it may not write an output file', { timeout: 60_000 }, async () => {
  const program = `
    const { fromDiskFailure } = await import('@cluster/core/node/support');
    const { writeFile } = await import('node:fs/promises');
    await writeFile(${JSON.stringify(`${directory}/out`)}, '').catch((error) => console.log(fromDiskFailure(error, 'x').advice));`;
  expect(await printedBy(program, '--permission', '--allow-fs-read=*')).toContain('--allow-fs-write');
});

it.each(['return', 'abort', 'finish'])(
  'ends a waiting iterator on %s, and releases the signal',
  async (how) => {
    const controller = new AbortController();
    const numbers = interruptible(controller.signal, async function* (signal) {
      yield 1;
      if (how !== 'finish' && !signal.aborted)
        await new Promise((resolve) => signal.addEventListener('abort', resolve));
    });
    expect(await numbers.next()).toEqual({ done: false, value: 1 });
    const pending = numbers.next();
    if (how === 'return') await numbers.return();
    if (how === 'abort') controller.abort();
    expect(await pending).toEqual({ done: true, value: undefined });
    expect(getEventListeners(controller.signal, 'abort')).toEqual([]);
  },
);
