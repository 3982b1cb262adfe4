/**
 * Interactive transactions on real SQLite, in whole simulated nodes: `pnpm sim ./tools/fuzz/src/sql-world.ts --seeds 1..100`.
 *
 * Programs move money in transactions of several statements, think between them, and die. So do the nodes. In half of the seeds, some nodes
 * begin with the command version of 0.10, and may return from a crash with the newest. It lies here, and not among the worlds,
 * because it needs files.
 */
import { ClusterError } from '@cluster/core';
import type { OwnWorld, World } from '@cluster/sim';
import { libsqlClient } from '@cluster/sql';
import { type Manager, onSqlNodes, type SqlNodes, voters as names } from './sql-nodes.ts';

/** Injected bugs, which the checks must find. */
export type SqlWorldBug = 'statementOutside' | 'entriesSkipped';

const faultsMs = 20_000;
const calmMs = 60_000;
const schema = `
  CREATE TABLE accounts (name TEXT PRIMARY KEY, balance INTEGER);
  INSERT INTO accounts VALUES ('paid', 0), ('received', 0);
  CREATE TABLE transfers (id INTEGER PRIMARY KEY, name TEXT UNIQUE, at TEXT DEFAULT CURRENT_TIMESTAMP, luck INTEGER DEFAULT (random()))`;
const pay = "UPDATE accounts SET balance = balance - 1 WHERE name = 'paid'";
const receive = "UPDATE accounts SET balance = balance + 1 WHERE name = 'received'";

/** The transfer outcomes reported to the programs, by name. */
interface Outcomes {
  readonly committed: Set<string>;
  /** They were rolled back, or their program died before the commit. */
  readonly undone: Set<string>;
}

async function transfer(world: World, manager: Manager, name: string, told: Outcomes, bug?: SqlWorldBug) {
  const { prng, counters } = world;
  told.undone.add(name);
  const insert = `INSERT INTO transfers (name) VALUES ('${name}')`;
  if (prng.chance(0.3)) {
    told.undone.delete(name);
    await manager.query(`${pay}; ${insert}; ${receive}`);
    return void told.committed.add(name);
  }
  if (prng.chance(0.6)) return speculate(world, manager, name, told);
  const transaction = await manager.transactions.begin({ timeoutMs: 2000 });
  try {
    for (const sql of [pay, insert, 'SELECT count(*) FROM transfers', receive]) {
      await (bug === 'statementOutside' && sql === pay ? manager : transaction).query(sql);
      await world.wait(prng.exponential(10));
      if (prng.chance(0.01)) return counters.add('programsDied');
    }
  } catch (error) {
    await transaction.abort();
    throw error;
  }
  if (prng.chance(0.1)) return transaction.abort();
  told.undone.delete(name);
  await transaction.commit();
  told.committed.add(name);
  counters.add('transactionsCommitted');
}

/** A transfer through the write queue. It writes absolute balances, so a lost update or a read of a lost commit breaks their sum. */
async function speculate(world: World, manager: Manager, name: string, told: Outcomes): Promise<void> {
  const { prng, counters } = world;
  const acknowledged = told.committed.size;
  const client = libsqlClient(manager, { transactionMaxMs: 6000 });
  const transaction = await client.transaction(prng.chance(0.8) ? 'write' : 'deferred');
  try {
    const { rows } = await transaction.execute('SELECT balance FROM accounts ORDER BY name');
    const [paid = 0, count = 0] = rows.map((row) => Number(row[0]));
    // Rarely for longer than the lock is held.
    await world.wait(prng.exponential(prng.chance(0.03) ? 2000 : 3));
    if (prng.chance(0.01)) return counters.add('programsDied');
    await transaction.execute({
      sql: "UPDATE accounts SET balance = iif(name = 'paid', ?, ?)",
      args: [paid - 1, count + 1],
    });
    await transaction.execute(`INSERT INTO transfers (name) VALUES ('${name}')`);
    if (prng.chance(0.1)) return await transaction.rollback();
    told.undone.delete(name);
    await transaction.commit();
    if (count < acknowledged)
      world.fail('a transaction sees all earlier commits', `${name} saw ${count} of ${acknowledged}`);
  } catch (error) {
    if ((error as { readonly code?: string }).code === 'SQLITE_BUSY') told.undone.add(name);
    await transaction.rollback();
    throw error;
  }
  told.committed.add(name);
  counters.add('scriptsCommitted');
}

/** Null when the replicas are identical and correct. */
async function problemOf({ databases }: SqlNodes, told: Outcomes): Promise<string | null> {
  const texts = new Set<string>();
  for (const [node, database] of databases) {
    const { rows } = await database.read(
      'SELECT name, id, at, CAST(luck AS TEXT) FROM transfers ORDER BY id',
    );
    const balances = (await database.read('SELECT balance FROM accounts ORDER BY name')).rows.flat();
    const stored = new Set(rows.map(([name]) => name));
    if (balances.some((balance) => Math.abs(Number(balance)) !== rows.length))
      return `a transfer is half done: ${node} has ${rows.length}, and balances of ${balances.join(' and ')}`;
    for (const name of told.committed) if (!stored.has(name)) return `${node} has lost ${name}`;
    for (const name of told.undone)
      if (stored.has(name)) return `${node} has ${name}, which was not committed`;
    texts.add(JSON.stringify(rows));
  }
  return texts.size === 1 ? null : 'the copies differ';
}

async function run(world: World, nodes: SqlNodes, bug?: SqlWorldBug): Promise<void> {
  const { prng, counters } = world;
  if (prng.chance(0.5)) for (const name of names.slice(prng.chance(0.5) ? 1 : 2)) nodes.old.add(name);
  for (const name of names) nodes.start(name);
  await world.pass(3000);
  await world.settle((nodes.managers.get('n1') as Manager).query(schema));

  const told: Outcomes = { committed: new Set(), undone: new Set() };
  const endMs = world.nowMs + faultsMs;
  let begun = 0;
  const begin = (): void => {
    const name = prng.pick(names) ?? '';
    if (world.isUp(name) && !world.isPaused(name))
      transfer(world, nodes.managers.get(name) as Manager, `t${++begun}`, told, bug).catch(
        (error: unknown) => {
          const isBusy = (error as { readonly code?: string }).code === 'SQLITE_BUSY';
          const cause = ClusterError.is(error) ? error : (error as Error).cause;
          if (!isBusy && (!ClusterError.is(cause) || cause.fault === 'bug'))
            world.fail('errors are foreseen', String(error));
          else counters.add('transfersFailed');
        },
      );
    if (world.nowMs < endMs) world.after(prng.chance(0.4) ? 0 : prng.exponential(200), begin);
  };
  begin();
  nodes.disturb(faultsMs, 5000);
  while (world.nowMs < endMs) {
    await world.pass(prng.exponential(5000));
    const name = prng.pick(names) ?? '';
    world.crash(name);
    await world.pass(prng.exponential(500));
    if (prng.chance(0.5) && nodes.old.delete(name)) counters.add('upgrades');
    nodes.start(name);
  }
  if (nodes.old.size > 0) counters.add('endedWithTwoVersions');

  // A write ends only when no transaction holds the data any more.
  await world.pass(15_000);
  for (const manager of nodes.managers.values())
    await world.settle(manager.query('DELETE FROM transfers WHERE 0', { timeoutMs: calmMs }), calmMs + 1);
  await world.pass(1000);
  const problem = await world.settle(problemOf(nodes, told));
  if (problem !== null) world.fail('the copies are equal, with each transfer whole or not at all', problem);
}

export const sqlWorld = (bug?: SqlWorldBug): OwnWorld => ({
  name: 'sql',
  mustHappen: ['transactionsCommitted', 'transfersFailed', 'programsDied', 'crashes'],
  run: onSqlNodes(names, (world, nodes) => run(world, nodes, bug), bug === 'entriesSkipped'),
});

export default sqlWorld();
