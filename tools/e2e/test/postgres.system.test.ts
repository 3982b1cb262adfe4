/** Runs the programs of `docs/examples/postgres` from the packed packages, against real PostgreSQL. Skipped where it is not installed. */
import { startPostgres, urlOf } from '@cluster/programs/postgres';
import { beforeAll, describe, expect, it, vi } from 'vitest';
import { install, installBank } from './postgres-example.ts';
import { forTest, postgresBin, proxyTo } from './postgres.ts';
import { packedRelease, packTimeoutMs } from './testing.ts';

const eventually = (check: () => Promise<void>) => vi.waitFor(check, { timeout: 90_000, interval: 100 });

describe.skipIf(postgresBin === undefined && process.env['CI'] === undefined)(
  'with PostgreSQL (needs initdb)',
  { timeout: 300_000 },
  () => {
    beforeAll(async () => {
      await packedRelease();
    }, packTimeoutMs);

    it('reads avoid a lagging, slow or crashed replica, and see the writes of their caller', async () => {
      const primary = await startPostgres(forTest);
      const [one, two] = [
        await startPostgres({ ...forTest, primary }),
        await startPostgres({ ...forTest, primary }),
      ];
      const link = await proxyTo(two);
      const url = await (
        await install('read-replicas.ts')
      )(urlOf(primary.port), urlOf(one.port), link.url).firstLine;
      expect(url).toMatch(/^http:/);
      const call = async (path: string, method = 'GET') =>
        (await (await fetch(url + path, { method })).json()) as {
          server: string;
          count: number;
          lsn: string;
        };
      const burst = async () =>
        (await Promise.all(Array.from({ length: 12 }, () => call('/')))).map(({ server }) => server);
      const servers = async () =>
        [...new Set([...(await burst()), ...(await burst()), ...(await burst())])].sort();
      const expectServers = (...names: string[]) =>
        eventually(async () => expect(await servers()).toEqual(names));
      await expectServers('primary', 'replica-1', 'replica-2');

      await one.query('SELECT pg_wal_replay_pause()');
      for (let count = 1; count <= 20; count++) {
        const { lsn } = await call('/', 'POST');
        expect((await call(`/?after=${lsn}`)).count).toBe(count);
      }
      await primary.query('CREATE TABLE ballast AS SELECT generate_series(1, 100000)');
      await expectServers('primary', 'replica-2');
      await one.query('SELECT pg_wal_replay_resume()');
      await expectServers('primary', 'replica-1', 'replica-2');

      link.delayMs = 1000;
      await expectServers('primary', 'replica-1');
      link.delayMs = 0;
      await expectServers('primary', 'replica-1', 'replica-2');

      await one.crash();
      // No read fails: an error response names no server.
      expect((await servers()).filter((name) => name !== 'primary' && name !== 'replica-2')).toEqual([]);
    });

    it('another node finishes a transfer whose coordinator is killed at any step', async () => {
      const banks = [await startPostgres(forTest), await startPostgres(forTest)] as const;
      for (const bank of banks) await bank.query('CREATE TABLE accounts AS SELECT 1 AS id, 100 AS balance');
      const start = await install('two-phase-commit.ts');
      const seed = await start(...banks.map(({ port }) => urlOf(port))).firstLine;
      const links = [await proxyTo(banks[0]), await proxyTo(banks[1])];
      const transfer = () => start(...links.map(({ url }) => url), seed);
      let moved = 0;
      const expectSettled = () =>
        eventually(async () => {
          // The row lock shows a transaction that is still open or prepared.
          const sql =
            'SELECT balance, (SELECT count(*)::int FROM pg_prepared_xacts) FROM accounts FOR UPDATE NOWAIT';
          expect([await banks[0].query(sql), await banks[1].query(sql)]).toEqual([
            [100 - moved, 0],
            [100 + moved, 0],
          ]);
        });

      // The statement at which the coordinator dies, which one of its kind that is, whether it arrives, and the outcome.
      for (const [statement, nth, arrives, commits] of [
        ['UPDATE', 2, true, false],
        ['PREPARE TRANSACTION', 1, true, false],
        ['PREPARE TRANSACTION', 2, true, false],
        ['COMMIT PREPARED', 1, false, true],
        ['COMMIT PREPARED', 2, false, true],
        ['COMMIT PREPARED', 2, true, true],
      ] as const) {
        const { child } = transfer();
        let seen = 0;
        for (const link of links)
          link.onRequest = (text) => {
            if (seen >= nth) return false;
            if (!text.includes(statement) || ++seen < nth) return true;
            child.kill('SIGKILL');
            return arrives;
          };
        await child.exited;
        expect(child.exit, `${statement} ${nth}`).toBe('SIGKILL');
        if (commits) moved += 10;
        await expectSettled();
      }

      for (const link of links) link.onRequest = () => true;
      expect(await transfer().firstLine).toBe('committed');
      moved += 10;
      await expectSettled();
    });

    it('two databases of one server commit together, return ordinary column types, and survive a restart', async () => {
      const server = await startPostgres(forTest);
      const names = ['east', 'west'];
      for (const name of names) {
        await server.query(`CREATE DATABASE ${name}`);
        await server.query('CREATE TABLE accounts AS SELECT 1 AS id, 100 AS balance', name);
      }
      const link = await proxyTo(server);
      const databases = Object.fromEntries(names.map((name) => [name, link.url.replace(/postgres$/, name)]));
      const tls = `${databases['east']}?sslmode=verify-full`;
      const node = await (await installBank())({ dataDir: 'data', databases: { ...databases, tls } });
      const add = (name: string, amount: number) =>
        [name, 'UPDATE accounts SET balance = balance + $1', [amount]] as const;
      const balances = async () =>
        (await Promise.all(names.map((name) => server.query('SELECT balance FROM accounts', name)))).flat();

      const gids: string[] = [];
      link.onRequest = (text) => {
        gids.push(...(/PREPARE TRANSACTION '(.*)'/.exec(text)?.slice(1) ?? []));
        return true;
      };
      expect(await node.run(add('east', -10), add('west', 10))).toEqual({ rows: [] });
      await eventually(async () => expect(await balances()).toEqual([90, 110]));
      // The first has the plain transaction ID, which is what the example of 0.6 prepares and finishes.
      expect(gids.slice(-2)).toEqual([expect.stringMatching(/^[^/]+$/), `${gids.at(-2)}/west`]);

      const values = {
        "date '2024-02-29'": '2024-02-29',
        "timestamp '2024-02-29 12:00:00.123456'": '2024-02-29 12:00:00.123456',
        "interval '1 day'": '1 day',
        "jsonb '[1]'": '[1]',
        'ARRAY[1, 2]': '{1,2}',
        'point(1, 2)': '(1,2)',
        '9007199254740993': '9007199254740993',
        '1.10': '1.10',
        '1.5::float8': 1.5,
        '7': 7,
        true: true,
        'NULL::date': null,
        "bytea '\\x00ff'": Buffer.of(0, 255),
      };
      expect(await node.run(['east', `SELECT ${Object.keys(values).join()}`])).toEqual({
        rows: [Object.values(values)],
      });

      // A permanent error is not retried, whether the server or the driver reports it.
      for (const [name, cause] of [
        ['east', 'supplies 1 parameters'],
        ['tls', 'does not support SSL'],
      ] as const)
        expect(await node.run([name, 'SELECT $1::int, $2::int', [1]])).toEqual({
          code: 'MANAGER_PARTICIPANT_FAILED',
          message: expect.stringContaining(cause),
        });

      // The restart ends a connection that is idle in its transaction, and one that runs a statement.
      const transfer = node.run(add('east', -10), ['west', 'SELECT pg_sleep(1)'], add('west', 10));
      await eventually(async () =>
        expect(await server.query("SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'")).toEqual([
          1,
        ]),
      );
      await server.restart('SIGINT');
      // On a slow machine the restart can outlast the transaction's timeout.
      const { code } = await transfer;
      expect([undefined, 'MANAGER_TRANSACTION_REFUSED']).toContain(code);
      await eventually(async () => expect(await balances()).toEqual(code ? [90, 110] : [80, 120]));
      expect(await node.run(add('east', 0), add('west', 0))).toEqual({ rows: [] });
    });
  },
);
