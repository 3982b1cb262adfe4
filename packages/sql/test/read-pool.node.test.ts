import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { Reply, Request } from '../src/node/threads/messages.ts';
import { ReadPool } from '../src/node/reads/read-pool.ts';
import type { SharedFile } from '../src/node/threads/shared-thread.ts';
import type { ThreadPort } from '../src/node/threads/thread.ts';
import { fakeableClock } from './support/ports.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const file = { path: 'a' };

/** A thread that is ready after 100 ms, and answers each query after `tookMs`. */
function threadOf(tookMs: number): ThreadPort {
  let take: (reply: Reply) => void = () => undefined;
  return {
    postMessage: ({ id, call }: Request) =>
      void setTimeout(
        () => take({ id, ok: true, value: null, holder: null }),
        call === 'read' ? tookMs : 100,
      ),
    on: (event: string, listener: (given: never) => void) => {
      if (event === 'message') take = listener as typeof take;
    },
    ref: () => undefined,
    unref: () => undefined,
  };
}

/** Runs ten queries that begin together. @returns how many threads this has started, and how long it took. */
async function run(tookMs: number): Promise<{ threads: number; totalMs: number }> {
  let threads = 0;
  const readers = new ReadPool(() => {
    threads++;
    return threadOf(tookMs);
  }, fakeableClock);
  readers.open(file);
  const startMs = performance.now();
  const query = async (): Promise<void> => {
    const thread = await readers.take(file);
    await new Promise<void>((resolve) =>
      thread.call('read', [{ sql: '', params: [] }, 1], () => {
        readers.giveBack(thread);
        resolve();
      }),
    );
  };
  const all = Promise.all(Array.from({ length: 10 }, query)).then(() => performance.now() - startMs);
  await vi.runAllTimersAsync();
  const totalMs = await all;
  await Promise.all([readers.close(file), vi.runAllTimersAsync()]);
  return { threads, totalMs };
}

test('short queries share one thread', async () => {
  expect(await run(2)).toMatchObject({ threads: 1 });
});

test('queries do not wait for a long one while the pool can grow', async () => {
  const { threads, totalMs } = await run(1000);
  expect(threads).toBe(4);
  // Ten queries of a second each, on four threads, which start one after another.
  expect(totalMs).toBeLessThan(3900);
});

test('a query gets the error of a thread that cannot start, and the next query another thread', async () => {
  let threads = 0;
  const readers = new ReadPool(() => {
    const port = threadOf(2);
    if (++threads > 1) return port;
    const on = (event: string, listener: (given: never) => void): void => {
      if (event === 'error') setTimeout(() => listener(new Error('no memory') as never), 10);
    };
    return { ...port, on };
  }, fakeableClock);
  readers.open(file);
  const query = async (): Promise<boolean> => {
    const thread = await readers.take(file);
    return new Promise((resolve) =>
      thread.call('read', [{ sql: '', params: [] }, 1], ({ ok }) => {
        readers.giveBack(thread);
        resolve(ok);
      }),
    );
  };
  const both = Promise.all([query().catch(() => false), query()]);
  await vi.runAllTimersAsync();
  expect(await both).toEqual([false, true]);
  expect(threads).toBe(2);
});

test('ends further threads once they are idle, and replaces a retired one', async () => {
  const calls: string[] = [];
  const readers = new ReadPool(() => {
    const port = threadOf(0);
    calls.push('start');
    return { ...port, postMessage: (request) => (calls.push(request.call), port.postMessage(request)) };
  }, fakeableClock);
  readers.open(file);
  const count = (): number =>
    calls.filter((call) => call === 'start').length - calls.filter((call) => call === 'close').length;
  const taking = Promise.all([readers.take(file), readers.take(file), readers.take(file)]);
  await vi.advanceTimersByTimeAsync(1000);
  for (const thread of await taking) readers.giveBack(thread);
  expect(count()).toBe(3);
  await vi.advanceTimersByTimeAsync(30_000);
  expect(count()).toBe(1);
  readers.retire(await readers.take(file));
  expect(calls.slice(-3)).toEqual(['close', 'start', 'stop']);
});

/** A pool with so many open files, and a function that runs one query. */
function sharedPool(count: number): {
  readonly readers: ReadPool;
  readonly files: readonly SharedFile[];
  readonly threads: { started: number; closed: number };
  readonly query: (at: number, tookMs: number) => Promise<void>;
} {
  const threads = { started: 0, closed: 0 };
  const readers = new ReadPool(
    () => {
      const port = threadOf(0);
      threads.started++;
      return {
        ...port,
        postMessage: (request) => {
          threads.closed += Number(request.call === 'close');
          port.postMessage(request);
        },
      };
    },
    fakeableClock,
    true,
  );
  const files = Array.from({ length: count }, (_, at) => ({ path: `shard-${at}` }));
  for (const one of files) readers.open(one);
  const query = async (at: number, tookMs: number): Promise<void> => {
    const thread = await readers.take(files[at] as SharedFile);
    await new Promise((resolve) => setTimeout(resolve, tookMs));
    readers.giveBack(thread);
  };
  return { readers, files, threads, query };
}

test('256 databases share two threads, which end with the last of them', async () => {
  const { readers, files, threads, query } = sharedPool(256);
  const reading = (async () => {
    for (const at of files.keys()) await query(at, 1);
    await Promise.all(files.map((one) => readers.close(one)));
  })();
  await vi.runAllTimersAsync();
  await reading;
  expect(threads).toEqual({ started: 2, closed: 2 });
});

test('slow queries of one database do not delay another', async () => {
  const { readers, files, threads, query } = sharedPool(2);
  for (let i = 0; i < 20; i++) void query(0, 60_000);
  await vi.advanceTimersByTimeAsync(6000);
  expect(threads.started).toBe(5);
  const answered = vi.fn<() => void>();
  void query(1, 1).then(answered);
  await vi.advanceTimersByTimeAsync(2);
  expect(answered).toHaveBeenCalledOnce();
  expect(files.map((one) => readers.stuckMs(one) > 5000)).toEqual([true, false]);
});

test('the threads that have served closed files are replaced once, and no other database waits for that', async () => {
  const { readers, files, threads, query } = sharedPool(50);
  await vi.advanceTimersByTimeAsync(200);
  for (const at of files.keys()) await Promise.all([query(at, 1), vi.advanceTimersByTimeAsync(1)]);
  void query(48, 5000);
  const closed = vi.fn<() => void>();
  void Promise.all(files.slice(0, 48).map((one) => readers.close(one))).then(closed);
  await vi.advanceTimersByTimeAsync(200);
  expect(closed).toHaveBeenCalledOnce();
  await expect(query(0, 1)).rejects.toMatchObject({ code: 'SQL_DATABASE_FAILED' });
  for (let i = 0; i < 100; i++) {
    void query(49, 1);
    expect(readers.waiting(files[49] as SharedFile)).toBe(0);
    await vi.advanceTimersByTimeAsync(50);
  }
  expect(threads).toEqual({ started: 4, closed: 2 });
});
