import { afterEach, expect, it, vi } from 'vitest';
import { type Lease, MemoryBudget } from '../src/node/server/memory-budget.ts';
import { ResponseLimit } from '../src/node/server/response-limit.ts';
import { QuerySlots } from '../src/node/server/query-slots.ts';
import { noRows, type SqlSuccess } from '../src/results.ts';

const mebibyte = 1024 * 1024;
afterEach(() => void vi.useRealTimers());

/** A budget of 8 MiB. Each lease has its own connection. */
function budgetOf(): (client: string, mebibytes?: number) => Lease {
  const budget = new MemoryBudget(8 * mebibyte);
  return (client, mebibytes = 0) => {
    const holder = { destroyed: false, destroy: (): void => void (holder.destroyed = true) };
    const lease = budget.lease(holder, client);
    expect(lease.tryResize(mebibytes * mebibyte)).toBe(true);
    return lease;
  };
}

it('gives a client half of the pool and one overdraft, and leaves room for others', () => {
  const lease = budgetOf();
  for (const mebibytes of [2, 2, 100]) lease('a', mebibytes);
  expect(lease('a').tryResize(mebibyte)).toBe(false);
  expect(lease('a').tryResize(16 * 1024)).toBe(true);
  expect(lease('b').tryResize(2 * mebibyte)).toBe(true);
});

it('hands the overdraft to the oldest waiter, so that partly served requests cannot deadlock', async () => {
  const lease = budgetOf();
  const [first, second, owner] = [lease('a', 2), lease('a', 2), lease('a', 9)];
  const served: string[] = [];
  const waits = Object.entries({ first, second }).map(async ([name, one]) => {
    await one.resize(20 * mebibyte);
    served.push(name);
    one.release();
  });
  await Promise.resolve();
  expect(served).toEqual([]);
  owner.release();
  await Promise.all(waits);
  expect(served).toEqual(['first', 'second']);
});

it('serves an open transaction while the requests that wait for it hold everything else', () => {
  const lease = budgetOf();
  for (const mebibytes of [8, 9]) lease('a', mebibytes);
  const commit = lease('a');
  expect(commit.tryResize(mebibyte)).toBe(false);
  commit.isInTransaction = () => true;
  expect(commit.tryResize(mebibyte)).toBe(true);
});

it('refuses a request that has waited for a minute, or whose connection has closed', async () => {
  vi.useFakeTimers();
  const lease = budgetOf();
  lease('a', 9);
  const [patient, gone] = [lease('a'), lease('a')];
  const refused: Lease[] = [];
  for (const one of [patient, gone]) one.resize(9 * mebibyte).catch(() => refused.push(one));
  gone.holder.destroy();
  await vi.advanceTimersByTimeAsync(59_000);
  expect(refused).toEqual([gone]);
  await vi.advanceTimersByTimeAsync(2000);
  expect([refused.length, vi.getTimerCount()]).toEqual([2, 0]);
});

it.each([
  ['SELECT bytes FROM photos', 2],
  ['DELETE FROM photos RETURNING bytes', 1],
])('%s, whose result does not fit, runs %i times and is charged once', async (sql, runs) => {
  const lease = budgetOf();
  const others = [lease('a', 4), lease('a', 9)];
  const result: SqlSuccess = { ...noRows, columns: ['bytes'], rows: [[new Uint8Array(mebibyte)]] };
  const execute = vi.fn(async () => result);
  const limit = new ResponseLimit(lease('a'));
  const running = limit.run(sql, execute);
  await new Promise((resolve) => setImmediate(resolve));
  expect(execute).toHaveBeenCalledOnce();
  for (const other of others) other.release();
  expect(await running).toBe(result);
  expect([execute.mock.calls.length, Math.floor(limit.lease.bytes / mebibyte)]).toEqual([runs, 1]);
});

it('closes a connection whose results of writes take twice the pool', () => {
  const lease = budgetOf();
  lease('a', 9);
  const writer = lease('a');
  writer.forceResize(16 * mebibyte);
  expect(writer.holder.destroyed).toBe(false);
  writer.forceResize(17 * mebibyte);
  expect(writer.holder.destroyed).toBe(true);
});

const resultOf = (bytes: number): SqlSuccess => ({
  ...noRows,
  columns: ['a'],
  rows: [[new Uint8Array(bytes)]],
});

it('computes only a few large results at a time, and each at most twice', async () => {
  const [lease, slots] = [budgetOf(), new QuerySlots()];
  const concurrent = { now: 0, max: 0 };
  const large = vi.fn(async () => {
    concurrent.max = Math.max(concurrent.max, ++concurrent.now);
    await new Promise((resolve) => setImmediate(resolve));
    concurrent.now--;
    return resultOf(2 * mebibyte);
  });
  const limits = Array.from({ length: 100 }, () => new ResponseLimit(lease('a'), slots));
  const running = limits.map((limit, id) => limit.run(`SELECT a FROM photos WHERE id = ${id}`, large));
  await expect.poll(() => [large.mock.calls.length, concurrent.now], { timeout: 120_000 }).toEqual([100, 0]);
  await Promise.all(running.map((one, id) => one.then(() => limits[id]?.lease.release())));
  expect([concurrent.max, large.mock.calls.length]).toEqual([4, 198]);
});

it.each([10, 100_000])(
  'a result of %i bytes does not wait for downloads of the same query',
  async (bytes) => {
    const [lease, slots] = [budgetOf(), new QuerySlots()];
    const run = (size: number): Promise<SqlSuccess> =>
      new ResponseLimit(lease('a'), slots).run('SELECT a FROM orders WHERE customer = ?', async () =>
        resultOf(size),
      );
    await Promise.all([run(6 * mebibyte), run(6 * mebibyte)]);
    // These wait for memory.
    for (let i = 0; i < 10; i++) run(6 * mebibyte).catch(() => undefined);
    expect((await run(bytes)).rows).toEqual(resultOf(bytes).rows);
  },
);
