/** The limits of the SQL port, while one shard responds to nothing. */
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { MemoryBudget } from '../src/node/server/memory-budget.ts';
import { QuerySlots } from '../src/node/server/query-slots.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Starts a query that never ends. */
function start(slots: QuerySlots, database: string, sql = 'SELECT * FROM big') {
  const query = { holder: { destroyed: false }, state: 'waiting' };
  slots.enter({ client: 'app', database, holder: query.holder }, sql).then(
    () => (query.state = 'running'),
    (error: Error) => (query.state = error.message),
  );
  return query;
}

const flood = (slots: QuerySlots, database: string) =>
  Array.from({ length: 200 }, (_, at) =>
    start(slots, database, `SELECT * FROM ${'big'.repeat(1 + (at % 5))}`),
  );

it('the queries of a lost shard take no slot that another shard needs', async () => {
  const slots = new QuerySlots();
  flood(slots, 'shard-3');
  await vi.advanceTimersByTimeAsync(0);
  const healthy = start(slots, 'shard-4');
  await vi.advanceTimersByTimeAsync(0);
  expect(healthy.state).toBe('running');
});

it('many shards share a limit, which lost ones stop using', async () => {
  const slots = new QuerySlots();
  const all = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h'].flatMap((database) => flood(slots, database));
  await vi.advanceTimersByTimeAsync(0);
  expect(all.filter(({ state }) => state === 'running')).toHaveLength(24);
  await vi.advanceTimersByTimeAsync(4000);
  for (let second = 0; second < 12; second++) {
    const healthy = start(slots, `healthy-${second}`);
    await vi.advanceTimersByTimeAsync(0);
    expect(healthy.state).toBe('running');
    await vi.advanceTimersByTimeAsync(1000);
  }
});

it('a wait for a slot ends with its connection, or once the queries of the shard have only failed for 30 s', async () => {
  const slots = new QuerySlots();
  const end = await slots.enter(
    { client: 'app', database: 'shard-3', holder: { destroyed: false } },
    'SELECT 1',
  );
  const [gone, patient] = flood(slots, 'shard-3').slice(-2);
  if (gone !== undefined) gone.holder.destroyed = true;
  await vi.advanceTimersByTimeAsync(500);
  expect([gone?.state, patient?.state]).toEqual([
    expect.stringContaining('connection has closed'),
    'waiting',
  ]);
  await vi.advanceTimersByTimeAsync(30_000);
  expect(patient?.state).toBe('waiting');
  end(0);
  await vi.advanceTimersByTimeAsync(500);
  expect(patient?.state).toContain('shard-3 has completed no query for 30 s');
});

it('the requests that wait for a lost shard leave memory for those of another', () => {
  const budget = new MemoryBudget(32 * 2 ** 20);
  const take = (database: string): boolean =>
    budget.lease({ destroyed: false, destroy: () => undefined }, 'app', database).tryResize(200_000);
  while (take('shard-3'));
  expect(take('shard-4')).toBe(true);
});
