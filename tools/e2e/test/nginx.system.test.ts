// Three nodes restart in turn behind real nginx with deploy/nginx.conf, while a libSQL client reads and writes. No request may fail from a
// restart.
import { spawnSync } from 'node:child_process';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Child, Supervisor } from '@cluster/programs';
import { type Client, createClient } from '@libsql/client/http';
import { expect, it, onTestFinished, vi } from 'vitest';
import { clusterCommand, commandPackages } from './command-processes.ts';
import { installPacked, packTimeoutMs, root } from './testing.ts';

const patiently = { timeout: 120_000, interval: 100 };
const numbers = [1, 2, 3];
/** Addresses of this test alone. */
const hostOf = (number: number): string => `127.93.${process.pid % 250}.${number}`;
const proxy = `${hostOf(9)}:8080`;

const insert = 'INSERT INTO events (kind) VALUES (?)';
/** How long a transaction keeps the write lock. */
const lockMs = 2000;

/** On a busy machine a transaction can outlast its lock, and then conflicts. Only that is retried. */
async function transact(client: Client): Promise<void> {
  const beganMs = performance.now();
  const transaction = await client.transaction('write');
  try {
    await transaction.execute('SELECT max(id) FROM events');
    await transaction.execute({ sql: insert, args: ['transaction'] });
    await transaction.commit();
  } catch (error) {
    const isConflict = /SQLITE_BUSY.*a concurrent write changed/.test(String(error));
    if (!isConflict || performance.now() - beganMs < lockMs) throw error;
    transaction.close();
    await transact(client);
  }
}

/** Each adds one event of its kind, except for the read. */
const calls: Readonly<Record<string, (client: Client) => Promise<unknown>>> = {
  read: (client) => client.execute('SELECT max(id) FROM events'),
  write: (client) => client.execute(insert, ['write']),
  batch: (client) => client.batch([{ sql: insert, args: ['batch'] }, 'SELECT 1'], 'write'),
  transaction: transact,
};

function writeNginxConfig(directory: string): void {
  const site = readFileSync(join(root, 'deploy/nginx.conf'), 'utf8')
    .replaceAll(/10\.0\.0\.(\d)/g, (_, number: string) => hostOf(Number(number)))
    .replace('listen 8080 ssl', `listen ${proxy}`);
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (name) => `${name}_temp_path ${name};`,
  );
  const main = 'daemon off; master_process off; pid nginx.pid; events {}';
  writeFileSync(
    join(directory, 'nginx.conf'),
    `${main} http { access_log access.log; ${paths.join(' ')}\n${site} }`,
  );
  for (const type of ['crt', 'key'])
    copyFileSync(join(directory, `certs/n1.${type}`), join(directory, `certs/db.${type}`));
}

it(
  'no request fails, and each write is applied once',
  async ({ skip }) => {
    skip(spawnSync('nginx', ['-v']).error !== undefined, 'nginx is not installed');
    const project = await installPacked(commandPackages);
    const { directory } = project;
    const processes = Supervisor.isolated(directory, { CLUSTER_SQL_DRAIN_DELAY_MS: '0' });
    const load = { isOn: true };
    onTestFinished(async () => {
      load.isOn = false;
      await processes.killAll();
      project.remove();
    });
    await processes.run(
      ...clusterCommand,
      ...'certs certs --cluster shop --nodes n1,n2,n3 --hosts db.internal'.split(' '),
    );
    writeFileSync(join(directory, 'token'), 'secret');
    const start = (number: number): Child => {
      const [id, host] = [`n${number}`, hostOf(number)];
      const flags = [
        `--id ${id} --secrets certs --data ${id} --bind ${host} --admin ${host}`,
        `--voters-expect 3 --join ${numbers.map(hostOf).join()}`,
        `--sql ${host} --sql-token token --sql-cert certs/${id}.crt --sql-key certs/${id}.key`,
      ];
      return processes.start(id, [...clusterCommand, 'node', ...flags.join(' ').split(' ')]);
    };
    const untilReady = (number: number): Promise<void> =>
      vi.waitFor(
        async () => expect((await fetch(`http://${hostOf(number)}:7948/readyz`)).status).toBe(200),
        patiently,
      );
    const nodes = numbers.map(start);
    await Promise.all(numbers.map(untilReady));
    writeNginxConfig(directory);
    processes.start('nginx', ['nginx', '-p', directory, '-c', 'nginx.conf', '-e', 'error.log']);
    const client = createClient({ url: `http://${proxy}`, authToken: 'secret' });
    await vi.waitFor(() => fetch(`http://${proxy}/v3`), patiently);
    await client.execute('CREATE TABLE events (id INTEGER PRIMARY KEY, kind)');

    const failures: string[] = [];
    const counts: Record<string, number> = {};
    const callers = [...Object.entries(calls), ...Object.entries(calls)].map(async ([kind, call]) => {
      for (; load.isOn; await sleep(20))
        await call(client).then(
          () => (counts[kind] = (counts[kind] ?? 0) + 1),
          (error: unknown) => failures.push(`${kind}: ${String(error)}`),
        );
    });
    const untilProgress = async (): Promise<void> => {
      const before = { ...counts };
      const hasRun = (kind: string): boolean => (counts[kind] ?? 0) > (before[kind] ?? 0) + 10;
      await vi.waitUntil(() => failures.length > 0 || Object.keys(calls).every(hasRun), patiently);
    };
    for (const [at, node] of nodes.entries()) {
      await untilProgress();
      expect([node.running, await node.stop('SIGTERM')]).toEqual([true, 0]);
      start(at + 1);
      await untilReady(at + 1);
      // nginx's `fail_timeout`, which counts in whole seconds.
      await sleep(3000);
    }
    await untilProgress();
    load.isOn = false;
    await Promise.all(callers);

    const errorLog = failures.length === 0 ? '' : readFileSync(join(directory, 'error.log'), 'utf8');
    expect({ failures, errorLog }).toEqual({ failures: [], errorLog: '' });
    const { rows } = await client.execute('SELECT kind, count(*) FROM events GROUP BY kind');
    const writes = Object.fromEntries(Object.entries(counts).filter(([kind]) => kind !== 'read'));
    expect(Object.fromEntries(rows.map((row) => [row[0] as string, row[1]]))).toEqual(writes);
    const statuses = readFileSync(join(directory, 'access.log'), 'utf8').match(/(?<=HTTP\/1\.1" )\d+/g);
    expect(new Set(statuses)).toEqual(new Set(['200']));
  },
  packTimeoutMs + 300_000,
);
