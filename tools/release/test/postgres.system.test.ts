/** Runs the programs of `docs/examples/postgres` from the packed packages, against real PostgreSQL. Skipped where it is not installed. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { run } from '../src/run.ts';
import { postgresBin, proxyTo, startPostgres, stopProcess, urlOf } from './postgres.ts';
import { installPacked, packedRelease, packTimeoutMs, root } from './testing.ts';

const eventually = (check: () => Promise<void>) => vi.waitFor(check, { timeout: 90_000, interval: 100 });

/** Installs and compiles an example. @returns a function that starts it. */
async function install(name: string) {
  const source = join(root, 'docs/examples/postgres', name);
  const [, ours = '', others = ''] =
    /cluster-\{([\w,]+)\}-\*\.tgz (.*)$/m.exec(readFileSync(source, 'utf8')) ?? [];
  const project = await installPacked(ours.split(','), [...others.split(' '), '@types/node']);
  onTestFinished(() => project.remove());
  cpSync(source, join(project.directory, name));
  const options = '--strict --skipLibCheck --module nodenext --target es2023 --lib esnext --types node';
  await run(join(root, 'node_modules/.bin/tsc'), [...options.split(' '), name], project.directory);
  const env = { ...process.env, NODE_OPTIONS: '', XDG_CACHE_HOME: join(project.directory, '.cache') };
  return (...args: string[]) => {
    const child = spawn(process.execPath, [name.replace(/ts$/, 'js'), ...args], {
      cwd: project.directory,
      env,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    onTestFinished(() => stopProcess(child, 'SIGKILL'));
    // After an early exit, the error output stands in for the first line.
    const firstLine = Promise.race([
      once(child.stdout, 'data').then(([bytes]) => String(bytes).trim()),
      text(child.stderr),
    ]);
    return { child, firstLine };
  };
}

describe.skipIf(postgresBin === undefined && process.env['CI'] === undefined)(
  'with PostgreSQL (needs initdb)',
  { timeout: 300_000 },
  () => {
    beforeAll(async () => void (await packedRelease()), packTimeoutMs);

    it('reads avoid a lagging, slow or crashed replica, and see the writes of their caller', async () => {
      const primary = await startPostgres();
      const [one, two] = [await startPostgres(primary), await startPostgres(primary)];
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
      const banks = [await startPostgres(), await startPostgres()] as const;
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
        expect(await once(child, 'exit'), `${statement} ${nth}`).toEqual([null, 'SIGKILL']);
        if (commits) moved += 10;
        await expectSettled();
      }

      for (const link of links) link.onRequest = () => true;
      expect(await transfer().firstLine).toBe('committed');
      moved += 10;
      await expectSettled();
    });
  },
);
