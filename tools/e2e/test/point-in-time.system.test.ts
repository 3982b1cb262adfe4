// Continuous backup to a real S3 server, from the packed packages.
import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { ClusterStatus } from '@cluster/manager';
import { type Child, Supervisor } from '@cluster/programs';
import { findSeaweedfs, startSeaweedfs } from '@cluster/programs/seaweedfs';
import { expect, it, onTestFailed, onTestFinished, vi } from 'vitest';
import { clusterCommand, commandPackages } from './command-processes.ts';
import { installPacked, packTimeoutMs } from './testing.ts';

const ids = ['n1', 'n2', 'n3'];
const patiently = { timeout: 180_000, interval: 250 };
/** Loopback addresses that no other test uses. */
const hostOf = (id: string): string => `127.77.${process.pid % 250}.${id.slice(1)}`;

it(
  'a bank restores to ten times, after a killed uploader, a stopped store and the loss of all machines',
  { timeout: packTimeoutMs + 900_000 },
  async ({ skip }) => {
    skip(findSeaweedfs() === undefined, 'SeaweedFS is not installed: run .ci/install');
    const project = await installPacked(commandPackages, ['@aws-sdk/client-s3']);
    onTestFinished(() => project.remove());
    const server = await startSeaweedfs(onTestFinished);
    const processes = Supervisor.isolated(project.directory, {
      ...server.env,
      // Other tests compete for the CPU.
      CLUSTER_QUERY_TIMEOUT_MS: '60000',
    });
    onTestFinished(() => processes.killAll());
    cpSync(join(import.meta.dirname, 'point-in-time/bank.mjs'), join(project.directory, 'bank.mjs'));
    const to = `${server.bucket}/bank`;
    const cluster = (line: string): Promise<string> => processes.run(...clusterCommand, ...line.split(' '));

    const nodes: Child[] = [];
    onTestFailed(() => {
      for (const { name, output } of nodes)
        console.error(name, output.replaceAll(/^(started|acknowledged) .*\n/gm, '').slice(-5000));
    });
    const start = (id: string, mode: string, settings: Readonly<Record<string, string>>): Child => {
      const env = { CLUSTER_NODE_ID: id, CLUSTER_DATA_DIR: id, CLUSTER_BIND: hostOf(id), ...settings };
      const node = processes.start(id, [process.execPath, 'bank.mjs', mode], { env });
      nodes.push(node);
      return node;
    };
    const serve = (id: string, mode = 'serve'): Child =>
      start(id, mode, {
        CLUSTER_VOTERS_EXPECT: '3',
        CLUSTER_JOIN: ids.map(hostOf).join(),
        CLUSTER_ADMIN_BIND: hostOf(id),
        CLUSTER_STALL_TOLERANCE_MS: '2000',
        CLUSTER_BACKUPS_TO: to,
        CLUSTER_BACKUPS_EVERY_MS: '1000',
      });
    const transfers = (event: 'started' | 'acknowledged'): { id: string; atMs: number }[] =>
      nodes
        .flatMap(({ output }) => [...output.matchAll(new RegExp(`^${event} (\\S+) (\\d+)\\n`, 'gm'))])
        .map(([, id = '', time]) => ({ id, atMs: Number(time) }));
    const untilMoreTransfers = (): Promise<void> => {
      const before = transfers('acknowledged').length;
      return vi.waitFor(
        () => expect(transfers('acknowledged').length).toBeGreaterThan(before + 20),
        patiently,
      );
    };
    const metricsOf = async (id: string): Promise<string> =>
      (await fetch(`http://${hostOf(id)}:7948/metrics`)).text();
    /** Waits until the archive has caught up with now. @returns the uploader, and the time after the wait. */
    const untilArchived = (asked: string): Promise<{ uploader: string; nowMs: number }> => {
      const sinceMs = Date.now();
      return vi.waitFor(async () => {
        const { backups } = JSON.parse(await cluster(`status --data ${asked} --json`)) as ClusterStatus;
        expect(backups?.pointMs ?? 0).toBeGreaterThan(sinceMs);
        return { uploader: backups?.uploader ?? '', nowMs: Date.now() };
      }, patiently);
    };

    for (const id of ids) serve(id, id === 'n1' ? 'open' : 'serve');
    await untilMoreTransfers();
    const { uploader, nowMs: firstMs } = await untilArchived('n1');
    await untilMoreTransfers();

    await nodes.find(({ name }) => name === uploader)?.stop('SIGKILL');
    const survivor = ids.find((id) => id !== uploader) ?? '';
    await untilMoreTransfers();
    expect((await untilArchived(survivor)).uploader).not.toBe(uploader);
    serve(uploader);

    const resume = server.freeze();
    for (const id of ids)
      await vi.waitFor(async () => {
        expect(await metricsOf(id)).toContain('cluster_check_failed{check="backups"} 1');
        expect(await metricsOf(id)).toContain('cluster_ready 1');
        // The gauge is sampled, so it may follow the check.
        const age = /^cluster_backup_age_seconds (.*)/m.exec(await metricsOf(id))?.[1];
        expect(Number(age)).toBeGreaterThan(12);
      }, patiently);
    await untilMoreTransfers();
    const status = await cluster(`status --data ${survivor}`);
    expect(status).toContain('backups: ');
    resume();
    await untilArchived(survivor);
    await vi.waitFor(
      async () => expect(await metricsOf(survivor)).not.toContain('cluster_check_failed{check="backups"} 1'),
      patiently,
    );
    await untilMoreTransfers();
    const lastMs = Date.now();
    await untilArchived(survivor);

    await processes.killAll();
    for (const id of ids) rmSync(join(project.directory, id), { recursive: true, maxRetries: 5 });
    const said = [status, await cluster(`backup list ${to}`), await cluster(`backup verify ${to}`)];
    const sizes = new Set<number>();
    for (let step = 0; step < 10; step++) {
      const [id, atMs] = [`r${10 + step}`, Math.round(firstMs + (step * (lastMs - firstMs)) / 9)];
      const printed = await cluster(
        `restore ${to} ${id} --at ${new Date(atMs).toISOString()} --id ${id} --voters ${id}`,
      );
      const pointMs = Date.parse(/\d{4}-\d\d-\d\dT[\d:.]+Z/.exec(printed)?.[0] ?? '');
      expect(pointMs).toBeLessThanOrEqual(atMs);
      const auditor = start(id, 'audit', { CLUSTER_VOTERS: id, CLUSTER_BOOTSTRAP: 'never' });
      expect(await auditor.exited).toContain('code 0');
      const { balances, ledger } = JSON.parse(/^\{"balances.*/m.exec(auditor.output)?.[0] ?? '') as {
        readonly balances: readonly number[];
        readonly ledger: readonly string[];
      };
      const entries = Map.groupBy(ledger, (transfer) => transfer);
      expect(balances.reduce((sum, balance) => sum + balance)).toBe(3000);
      expect([...entries].filter(([, { length }]) => length !== 2)).toEqual([]);
      expect(transfers('acknowledged').filter((one) => one.atMs < pointMs && !entries.has(one.id))).toEqual(
        [],
      );
      expect(transfers('started').filter((one) => one.atMs > atMs && entries.has(one.id))).toEqual([]);
      console.log(`${atMs - firstMs} ms: ${entries.size} transfers, at a point ${atMs - pointMs} ms earlier`);
      sizes.add(entries.size);
    }
    // The times within one outage share a point.
    expect(sizes.size).toBeGreaterThan(2);
    for (const name of ['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY'])
      expect([...said, ...nodes.map(({ output }) => output)].join()).not.toContain(server.env[name]);
  },
);

it(
  'without the S3 client, the installed command says what to install',
  { timeout: packTimeoutMs },
  async () => {
    const project = await installPacked(commandPackages);
    onTestFinished(() => project.remove());
    const env = {
      AWS_ENDPOINT_URL: 'http://127.0.0.1',
      AWS_ACCESS_KEY_ID: 'id',
      AWS_SECRET_ACCESS_KEY: 'key',
    };
    const processes = Supervisor.isolated(project.directory, env);
    for (const line of ['backup list', 'node --bind 127.0.0.1:0 --backup-to'])
      await expect(processes.run(...clusterCommand, ...line.split(' '), 's3://bucket/shop')).rejects.toThrow(
        'npm install @aws-sdk/client-s3',
      );
  },
);
