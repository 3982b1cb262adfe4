// The files in deploy/: their settings and metrics exist, and the programs that will read them accept them.
import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { askRunning } from '@cluster/manager/node';
import { givenSettings } from '@cluster/manager/node/support';
import { managerConfigSchema } from '@cluster/manager/support';
import { startCluster } from '@cluster/manager/testing/cluster';
import { sqlite } from '@cluster/sql';
import { expect, it, vi } from 'vitest';
import { sourcesOf } from '../src/node/node-configuration.ts';

const deploy = fileURLToPath(new URL('../../../deploy', import.meta.url));
const read = (name: string): string => readFileSync(join(deploy, name), 'utf8');
const lacks = (program: string): boolean => spawnSync(program, ['--version']).error !== undefined;
const expectAccepted = (program: string, ...args: string[]): void =>
  expect(spawnSync(program, args, { cwd: deploy, encoding: 'utf8' })).toMatchObject({ status: 0 });

it('they refer only to settings that exist', async () => {
  const names = new Set(
    readdirSync(deploy).flatMap((name) => read(name).match(/\bCLUSTER_[A-Z_]+(?=[=:,\n])/g) ?? []),
  );
  names.delete('CLUSTER_CONFIG');
  expect(names.size).toBeGreaterThan(10);
  const { extra } = await sourcesOf({});
  for (const name of names) {
    const env = { [name]: name.endsWith('_FILE') ? join(deploy, 'Dockerfile') : '1' };
    expect(await givenSettings({ env, extra })).toMatchObject([{ from: name }]);
  }
});

it('they refer only to metrics that a node has', async () => {
  const cluster = await startCluster();
  const dataDir = cluster.path();
  await cluster.startNode('a', {
    dataDir,
    database: sqlite({ dir: cluster.path('sql') }),
    shards: { count: 1, open: ({ dir }) => sqlite({ dir }) },
    backups: { to: cluster.path('archive') },
  });
  // The shards are sampled every five seconds.
  const metrics = await vi.waitFor(
    async () => {
      const page = await askRunning(dataDir, '/metrics');
      expect(page).toContain('cluster_shard_moving{');
      return page;
    },
    { timeout: 60_000, interval: 500 },
  );
  const named = `${read('alerts.yaml')}${read('dashboard.json')}`.match(
    /\b(cluster|process|nodejs)_[a-z_]+/g,
  );
  expect(new Set(named).size).toBeGreaterThan(15);
  for (const name of new Set(named)) expect(metrics).toMatch(new RegExp(`^${name}[ {]`, 'm'));
});

it("no node gets the CA's key, and Compose gives each only its own", () => {
  const services = read('compose.yaml')
    .split(/^  (?=db-\d:)/m)
    .slice(1);
  expect(services.map((service) => service.match(/(?<=\.\/certs)[^:]*/g))).toEqual(
    [0, 1, 2].map((n) => ['/authority.crt', '/gossip.key', '/sql.token', `/db-${n}.crt`, `/db-${n}.key`]),
  );
  const [, files] = /--from-file=%s ' (.*)\)/.exec(read('kubernetes.yaml')) ?? [];
  expect(files).toBe('certs/authority.crt certs/gossip.key certs/sql.token certs/db-*');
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

it('the overlay for placed shards allows for the longest leave, and for all shards in one pod', ({
  skip,
}) => {
  skip(lacks('kubectl'), 'kubectl is not installed');
  // This needs no Kubernetes cluster.
  const { status, stderr, stdout } = spawnSync('kubectl', ['kustomize', deploy], { encoding: 'utf8' });
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
  const numberAt = (pattern: string): number => Number(new RegExp(pattern).exec(stdout)?.[1]);
  const setting = (name: string): number => numberAt(`name: CLUSTER_${name}\\s+value: "(\\d+)"`);

  // A patch with a misspelt container name would add a second container.
  expect(stdout.match(/^ {6}- env:$/gm)).toHaveLength(1);
  expect(setting('SHARD_REPLICAS')).toBe(3);
  const { leaveTimeoutMs } = managerConfigSchema.parse({});
  const transactionsMs = 10_000;
  expect(1000 * numberAt('\\n {6}terminationGracePeriodSeconds: (\\d+)')).toBeGreaterThan(
    setting('SQL_DRAIN_DELAY_MS') + transactionsMs + setting('LEAVE_QUORUM_WAIT_MS') + leaveTimeoutMs,
  );
  expect(1024 * numberAt('limits:\\s+memory: (\\d+)Gi')).toBeGreaterThanOrEqual(
    1024 + 128 * setting('SHARDS'),
  );
  expect(stdout).toMatch(/CLUSTER_DATACENTER\s+valueFrom:\s+fieldRef:\s+.*topology\.kubernetes\.io\/zone/);
  expect(stdout).toContain('whenScaled: Retain');

  // A hung node ignores SIGTERM. It must be killed before the repair of its shards begins, after five minutes.
  const ofProbe = (probe: string, field: string): number =>
    numberAt(`${probe}Probe:\\n(?: {10}.*\\n)*? {10}${field}: (\\d+)`);
  const detectionSeconds = ofProbe('liveness', 'periodSeconds') * ofProbe('liveness', 'failureThreshold');
  for (const probe of ['liveness', 'startup'])
    expect(detectionSeconds + ofProbe(probe, 'terminationGracePeriodSeconds')).toBeLessThan(300);

  // A pod that lacks a replica is not ready. It must keep running, and stay reachable.
  const probes = [...stdout.matchAll(/(\w+)Probe:[^]*?path: (\S+)/g)].map((match) => match.slice(1));
  expect(Object.fromEntries(probes)).toEqual({
    startup: '/startupz',
    liveness: '/livez',
    readiness: '/readyz',
  });
  expect(stdout).toContain('publishNotReadyAddresses: true');
});
