/** Bank transfers through the two-phase commit example, while PostgreSQL and the nodes fail. Skipped where PostgreSQL is not installed. */
import { setTimeout as sleep } from 'node:timers/promises';
import { freePorts } from '@cluster/programs';
import { startPostgres, urlOf } from '@cluster/programs/postgres';
import { expect, it, onTestFinished, vi } from 'vitest';
import { type BankNode, installBank, type Step } from './postgres-example.ts';
import { forTest, postgresBin } from './postgres.ts';
import { packTimeoutMs } from './testing.ts';

const accounts = 20;
const eventually = (check: () => unknown) => vi.waitFor(check, { timeout: 120_000, interval: 200 });

it.skipIf(postgresBin === undefined || process.platform !== 'linux')(
  'transfers stay atomic while PostgreSQL is restarted, frozen and killed, and nodes are killed (needs initdb and Linux)',
  { timeout: 2 * packTimeoutMs },
  async () => {
    const [one, two] = [await startPostgres(forTest), await startPostgres(forTest)];
    // Two of the three databases share a server.
    const banks = [
      { name: 'east', server: one },
      { name: 'north', server: one },
      { name: 'west', server: two },
    ];
    for (const { name, server } of banks) {
      await server.query(`CREATE DATABASE ${name}`);
      await server.query('CREATE TABLE accounts (id int PRIMARY KEY, balance int)', name);
      await server.query(`INSERT INTO accounts SELECT generate_series(1, ${accounts}), 1000`, name);
      await server.query('CREATE TABLE ledger (transfer int, amount int)', name);
    }
    const databases = Object.fromEntries(banks.map(({ name, server }) => [name, urlOf(server.port, name)]));
    const startNode = await installBank();
    const voters = ['a', 'b', 'c'];
    const join: string[] = [];
    for (const port of await freePorts(voters.length)) join.push(`127.0.0.1:${port}`);
    const nodes: BankNode[] = [];
    const start = async (at: number) => {
      const nodeId = voters[at]!;
      nodes[at] = await startNode({
        nodeId,
        voters,
        join,
        bind: join[at],
        dataDir: nodeId,
        // On a busy machine, the default timeouts would spend the run on elections.
        raft: { heartbeatMs: 200, electionTimeoutMinMs: 2000, electionTimeoutMaxMs: 4000 },
        stallToleranceMs: 2000,
        // The statements of `c` run at the other nodes.
        databases: nodeId === 'c' ? {} : databases,
      });
    };
    await Promise.all(voters.map((_, at) => start(at)));

    const committed: number[] = [];
    const rolledBack: number[] = [];
    let count = 0;
    let lastError = '';
    const load = new AbortController();
    onTestFinished(() => load.abort());
    const teller = async (at: number) => {
      while (!load.signal.aborted) {
        const id = ++count;
        const steps = [-10, 10].flatMap((amount, side): Step[] => {
          const { name } = banks[(id + side) % banks.length]!;
          const account = 1 + ((id * (7 + 6 * side)) % accounts);
          return [
            [name, 'UPDATE accounts SET balance = balance + $1 WHERE id = $2', [amount, account]],
            [name, 'INSERT INTO ledger VALUES ($1, $2)', [id, amount]],
          ];
        });
        const { code, message } = await nodes[at]!.run(...steps).catch(() => ({
          code: 'down',
          message: undefined,
        }));
        if (code === undefined) committed.push(id);
        else if (code !== 'down' && code !== 'MANAGER_TRANSACTION_UNKNOWN') rolledBack.push(id);
        lastError = message ?? lastError;
        if (code !== undefined) await sleep(100);
      }
    };
    const tellers = [0, 0, 1, 1, 2, 2].map(teller);
    const expectProgress = () => {
      const before = committed.length;
      return eventually(() =>
        expect(committed.length, `last error: ${lastError}`).toBeGreaterThan(before + 30),
      );
    };
    const kill = async (at: number) => {
      expect(nodes[at]!.child.exit, 'the node has not exited by itself').toBeNull();
      await nodes[at]!.child.stop('SIGKILL');
      await start(at);
    };

    await expectProgress();
    for (const fault of [
      () => one.restart('SIGINT'),
      () => kill(0),
      // Longer than the timeout of a call.
      () => two.freeze(13_000),
      () => kill(1),
      () => two.restart('SIGKILL'),
      () => kill(2),
      () => Promise.all([one.freeze(13_000), sleep(1000).then(() => kill(0))]),
      () => Promise.all([one.restart('SIGKILL'), kill(1)]),
      () => Promise.all([two.restart('SIGINT'), kill(0), kill(1), kill(2)]),
    ]) {
      await fault();
      await expectProgress();
    }
    load.abort();
    await Promise.all(tellers);

    await eventually(async () => {
      const open = "SELECT query FROM pg_stat_activity WHERE state LIKE 'idle in transaction%'";
      for (const server of [one, two])
        expect(await server.query(`${open} UNION ALL SELECT gid FROM pg_prepared_xacts`)).toEqual([]);
      for (const node of nodes) expect((await node.problems()).join()).not.toContain('participants');
    });
    const inAll = async (sql: string) =>
      (await Promise.all(banks.map(({ name, server }) => server.query(sql, name)))).flat() as number[];
    // Each database has applied both statements of a transfer or neither, so the total is right if the ledgers balance.
    expect(
      await inAll('SELECT (sum(balance) - (SELECT sum(amount) FROM ledger))::int FROM accounts'),
    ).toEqual(banks.map(() => accounts * 1000));
    const sorted = async (sign: string) =>
      (await inAll(`SELECT transfer FROM ledger WHERE amount ${sign} 0`)).sort((a, b) => a - b);
    const [debits, credits] = [await sorted('<'), await sorted('>')];
    const applied = new Set(debits);
    expect(credits).toEqual(debits);
    expect(applied.size).toBe(debits.length);
    expect(committed.filter((id) => !applied.has(id))).toEqual([]);
    expect(rolledBack.filter((id) => applied.has(id))).toEqual([]);
    console.log(
      `${applied.size} transfers applied, ${committed.length} acknowledged, ${rolledBack.length} rejected`,
    );
  },
);
