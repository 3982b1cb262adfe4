// The files in deploy/: their settings and metrics exist, and the programs that will read them accept them.
import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { askRunning, givenSettings } from '@cluster/manager/node';
import { startCluster } from '@cluster/manager/testing/cluster';
import { sqlite } from '@cluster/sql';
import { expect, it } from 'vitest';
import { sqlSettings } from '../src/node/sql-port.ts';

const deploy = fileURLToPath(new URL('../../../deploy', import.meta.url));
const read = (name: string): string => readFileSync(join(deploy, name), 'utf8');
const lacks = (program: string): boolean => spawnSync(program, ['--version']).error !== undefined;
const expectAccepted = (program: string, ...args: string[]): void =>
  expect(spawnSync(program, args, { cwd: deploy, encoding: 'utf8' })).toMatchObject({ status: 0 });

it('they refer only to settings that exist', async () => {
  const names = new Set(
    readdirSync(deploy).flatMap((name) => read(name).match(/\bCLUSTER_[A-Z_]+(?=[=:,])/g) ?? []),
  );
  names.delete('CLUSTER_CONFIG');
  expect(names.size).toBeGreaterThan(10);
  for (const name of names) {
    const env = { [name]: name.endsWith('_FILE') ? join(deploy, 'Dockerfile') : '1' };
    expect(await givenSettings({ env, extra: sqlSettings })).toMatchObject([{ from: name }]);
  }
});

it('they refer only to metrics that a node has', async () => {
  const cluster = await startCluster();
  const dataDir = cluster.path();
  await cluster.startNode('a', { dataDir, database: sqlite({ dir: cluster.path('sql') }) });
  const metrics = await askRunning(dataDir, '/metrics');
  const named = `${read('alerts.yaml')}${read('dashboard.json')}`.match(
    /\b(cluster|process|nodejs)_[a-z_]+/g,
  );
  expect(new Set(named).size).toBeGreaterThan(15);
  for (const name of new Set(named)) expect(metrics).toMatch(new RegExp(`^${name}[ {]`, 'm'));
});

it.skipIf(lacks('promtool'))('Prometheus accepts the alerts', () =>
  expectAccepted('promtool', 'check', 'rules', 'alerts.yaml'),
);

it.skipIf(lacks('systemd-analyze'))('systemd accepts the service', () =>
  expectAccepted('systemd-analyze', 'verify', './cluster.service'),
);

it.skipIf(lacks('docker-compose'))('Compose accepts the three nodes', () =>
  expectAccepted('docker-compose', '-f', 'compose.yaml', 'config', '--quiet'),
);
