// A database on simulated ports, without a bundler and without a manager.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Prng } from '@cluster/core';
import { toPromise } from '@cluster/core/support';
import { VirtualClock } from '@cluster/sim';
import { SimulatedPorts, sqliteOn } from '@cluster/sql/internal';
import { expect, it } from 'vitest';

/** Applies an insert on the writer thread while a reader thread counts the rows. @returns what happened, in order and with its time. */
async function race(seed: number): Promise<{ order: string[]; timesMs: number[] }> {
  const [clock, dir] = [new VirtualClock(), mkdtempSync(join(tmpdir(), 'sql-ports-'))];
  const entropy = Prng.fromSeed(seed, 'threads');
  const ports = new SimulatedPorts({
    clock,
    wallClock: clock,
    entropy,
    isDiskFull: () => false,
    warn: () => undefined,
  });
  const database = sqliteOn(ports, { dir });
  const apply = (index: number, sql: string): Promise<unknown> => {
    const entries = [{ index, term: 1, command: database.encodeWrite(sql), session: null }];
    return toPromise((done) =>
      database.stateMachine.apply({ entries, sessions: [], lastIndex: index }, done),
    );
  };
  // A recursive query does not run on the main thread.
  const count = async (): Promise<string> => {
    const { rows } = await database.read(
      'WITH RECURSIVE n (i) AS (SELECT 1 UNION SELECT i FROM n) SELECT count(*) FROM n, t',
    );
    return `read ${String(rows[0]?.[0])}`;
  };
  const seen = { order: [] as string[], timesMs: [] as number[] };
  const note = (event: string): void => void (seen.order.push(event), seen.timesMs.push(clock.nowMs()));
  const scenario = async (): Promise<void> => {
    await toPromise((done) => database.stateMachine.restore(done));
    await apply(1, 'CREATE TABLE t (a)');
    await count();
    await Promise.all([count().then(note), apply(2, 'INSERT INTO t VALUES (1)').then(() => note('applied'))]);
    note(await count());
    await database.released();
  };
  const done = scenario().then(() => true);
  const turn = (): Promise<boolean> => new Promise((resolve) => void setImmediate(resolve, false));
  try {
    while (!(await Promise.race([done, turn()]))) clock.advance(0.05);
    return seen;
  } finally {
    ports.dispose();
    rmSync(dir, { recursive: true });
  }
}

it('the seed decides a race between the writer and a reader, and a later read always sees the write', async () => {
  const orders = new Set<string>();
  for (let seed = 1; seed <= 20; seed++) orders.add((await race(seed)).order.join(', '));
  expect([...orders]).toEqual(expect.arrayContaining(['read 0, applied, read 1', 'applied, read 1, read 1']));
  expect([...orders].filter((order) => !order.endsWith(', read 1'))).toEqual([]);
});

it('a seed repeats its run exactly', async () => {
  expect(await race(7)).toEqual(await race(7));
});
