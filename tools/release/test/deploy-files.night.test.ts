// The files in deploy/ under the real programs that read them, in a network namespace that has only loopback.
// Kubernetes is in conda-forge (kubernetes-server, kubernetes-client, etcd), and Prometheus with promtool in Debian.
import { generateKeyPairSync } from 'node:crypto';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { run } from '../src/run.ts';
import { clusterCommand, commandPackages, Processes } from './command-processes.ts';
import { inNamespace, obstacle } from './namespace.ts';
import { installPacked, packedRelease, packTimeoutMs, root } from './testing.ts';

const deployed = (name: string): string => join(root, 'deploy', name);
const patiently = { timeout: 180_000, interval: 500 };

const flags = (values: Readonly<Record<string, string>>): string[] =>
  Object.entries(values).map(([name, value]) => `--${name}=${value}`);

/** An API server and the StatefulSet controller. There is no kubelet, so the test reports the status of pods. @returns kubectl. */
async function startControlPlane(): Promise<(...args: readonly string[]) => Promise<string>> {
  const directory = mkdtempSync(join(tmpdir(), 'kubernetes-'));
  const processes = await inNamespace(directory, { KUBECONFIG: 'config.json' });
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  writeFileSync(join(directory, 'key.pem'), privateKey.export({ type: 'pkcs1', format: 'pem' }));
  writeFileSync(join(directory, 'tokens.csv'), 'secret,admin,1,"system:masters"\n');
  const config = {
    clusters: [
      {
        name: 'test',
        cluster: { server: 'https://127.0.0.1:6443', 'certificate-authority': 'certs/apiserver.crt' },
      },
    ],
    users: [{ name: 'test', user: { token: 'secret' } }],
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'test', namespace: 'shop' } }],
    'current-context': 'test',
  };
  writeFileSync(join(directory, 'config.json'), JSON.stringify(config));
  const etcd = 'http://127.0.0.1:2379';
  processes.start(
    'etcd',
    ...flags({
      'listen-client-urls': etcd,
      'advertise-client-urls': etcd,
      'listen-peer-urls': 'http://127.0.0.1:2380',
    }),
  );
  processes.start(
    'kube-apiserver',
    ...flags({
      'etcd-servers': etcd,
      'bind-address': '127.0.0.1',
      'advertise-address': '127.0.0.1',
      'endpoint-reconciler-type': 'none',
      'cert-dir': 'certs',
      'service-account-key-file': 'key.pem',
      'service-account-signing-key-file': 'key.pem',
      'service-account-issuer': 'https://localhost',
      'token-auth-file': 'tokens.csv',
      'service-cluster-ip-range': '10.0.0.0/24',
    }),
  );
  const kubectl = (...args: readonly string[]): Promise<string> => processes.run('kubectl', ...args);
  await vi.waitFor(() => kubectl('get', '--raw=/readyz'), { ...patiently, interval: 2000 });
  processes.start(
    'kube-controller-manager',
    ...flags({
      kubeconfig: 'config.json',
      controllers: 'statefulset,serviceaccount',
      'leader-elect': 'false',
      'secure-port': '0',
    }),
  );
  return kubectl;
}

it('Kubernetes admits the pods as restricted, and updates no second pod while the first is unready', async ({
  skip,
}) => {
  const reason = obstacle('etcd', 'kube-apiserver', 'kube-controller-manager', 'kubectl');
  skip(reason !== '', reason);
  const kubectl = await startControlPlane();
  await kubectl('create', 'namespace', 'shop');
  await kubectl('label', 'namespace', 'shop', 'pod-security.kubernetes.io/enforce=restricted');
  await kubectl('apply', '--validate=strict', '-f', deployed('kubernetes.yaml'));
  const expectImages = async (images: string): Promise<void> =>
    expect(await kubectl('get', 'pods', '-o', 'jsonpath={.items[*].spec.containers[0].image}')).toBe(images);
  await vi.waitFor(() => expectImages('db:1 db:1 db:1'), patiently);
  await expect(kubectl('run', 'unrestricted', '--image=db:1')).rejects.toThrow('violates PodSecurity');

  const report = (pod: string, isReady: boolean): Promise<string> => {
    const conditions = [
      { type: 'Ready', status: isReady ? 'True' : 'False', lastTransitionTime: '2020-01-01T00:00:00Z' },
    ];
    return kubectl(
      'patch',
      'pod',
      pod,
      '--subresource=status',
      '-p',
      JSON.stringify({ status: { phase: 'Running', conditions } }),
    );
  };
  for (const pod of ['db-0', 'db-1', 'db-2']) await report(pod, true);
  await kubectl('set', 'image', 'statefulset/db', 'node=db:2');
  await vi.waitFor(() => expectImages('db:1 db:1 db:2'), patiently);
  await report('db-2', false);
  // Longer than `minReadySeconds`.
  await sleep(12_000);
  await expectImages('db:1 db:1 db:2');
  await report('db-2', true);
  await vi.waitFor(() => expectImages('db:1 db:2 db:2'), patiently);
}, 600_000);

it(
  'each query of the dashboard returns data from three nodes',
  async ({ skip }) => {
    const reason = obstacle('prometheus', 'promtool');
    skip(reason !== '', reason);
    const { directory } = await installPacked(commandPackages);
    const processes = await inNamespace(directory);
    const hosts = ['127.0.0.1', '127.0.0.2', '127.0.0.3'];
    await processes.run(...clusterCommand, 'certs', 'certs', '--nodes', hosts.join());
    for (const host of hosts) {
      const tls = {
        ca: 'certs/authority.crt',
        cert: `certs/${host}.crt`,
        key: `certs/${host}.key`,
        'gossip-key': 'certs/gossip.key',
      };
      processes.start(
        ...clusterCommand,
        'node',
        ...flags({ ...tls, data: host, bind: host, admin: host, join: hosts.join(), 'voters-expect': '3' }),
      );
    }
    const config = {
      global: { scrape_interval: '2s' },
      rule_files: [deployed('alerts.yaml')],
      scrape_configs: [
        { job_name: 'db', static_configs: [{ targets: hosts.map((host) => `${host}:7948`) }] },
      ],
    };
    writeFileSync(join(directory, 'prometheus.yml'), JSON.stringify(config));
    processes.start(
      'prometheus',
      ...flags({
        'config.file': 'prometheus.yml',
        'storage.tsdb.path': 'metrics',
        'web.listen-address': '127.0.0.1:9090',
      }),
    );
    const query = (expression: string): Promise<string> =>
      processes.run('promtool', 'query', 'instant', 'http://127.0.0.1:9090', expression);
    await vi.waitFor(async () => expect(await query('sum(cluster_ready)')).toContain('=> 3 '), patiently);

    const { panels } = JSON.parse(readFileSync(deployed('dashboard.json'), 'utf8')) as {
      readonly panels: readonly { readonly targets: readonly { readonly expr: string }[] }[];
    };
    let empty = panels.flatMap(({ targets }) =>
      targets.map(({ expr }) => expr.replaceAll('$__rate_interval', '1m')),
    );
    expect(empty.length).toBeGreaterThan(10);
    await vi.waitFor(
      async () => {
        await processes.run(
          ...clusterCommand,
          'sql',
          '--data',
          '127.0.0.1',
          'CREATE TABLE IF NOT EXISTS t (a); INSERT INTO t VALUES (1)',
        );
        const answers = await Promise.all(empty.map(query));
        empty = empty.filter((_, at) => !/=> -?\d/.test(answers[at] ?? ''));
        expect(empty).toEqual([]);
      },
      { timeout: 60_000, interval: 2000 },
    );
  },
  packTimeoutMs + 300_000,
);

/** For each alert, its series with the values per minute that fire it and those that do not. */
const alerts: Readonly<
  Record<string, readonly (readonly [series: string, firing: string, quiet: string])[]>
> = {
  ClusterDown: [['up{job="db",instance="other"}', '1x10 stale', '1x20']],
  NodeDown: [['up{job="db"}', '0x20', '1x17 0x2']],
  NodeRestarts: [['process_start_time_seconds{job="db"}', '0+60x20', '0x10 600x9']],
  NodeNotReady: [['cluster_ready', '0x20', '1x19 0']],
  VoterMissing: [
    ['cluster_raft_is_leader{group="0",instance="a"}', '1x20', '0x20'],
    ['cluster_check_failed{check="followers",instance="a"}', '1x20', '1x20'],
  ],
  PeerUnreachable: [['cluster_check_failed{check="members"}', '1x20', '0x15 1x4']],
  SplitBrain: [['cluster_check_failed{check="strangers"}', '1x20', '0x20']],
  ControlStoreUnavailable: [['cluster_check_failed{check="records"}', '1x20', '0x17 1x2']],
  DiskProblem: [['cluster_check_failed{check="disk"}', '1x20', '0x20']],
  DiskSpaceLow: [
    ['cluster_disk_free_bytes', '10x20', '20x20'],
    ['cluster_disk_size_bytes', '100x20', '100x20'],
  ],
  DiskFillsUp: [
    ['cluster_disk_free_bytes', '4500-10x20', '4500-1x20'],
    ['cluster_disk_size_bytes', '10000x20', '10000x20'],
  ],
  WritesBlocked: [['cluster_applying_seconds', '0+60x20', '5x20']],
  ReplicaStands: [
    ['cluster_raft_applied_index{group="0"}', '5x20', '5x20'],
    ['cluster_raft_commit_index{group="0"}', '5+1x20', '5x20'],
  ],
  SlowDisk: [
    ['cluster_raft_flush_duration_seconds_bucket{le="0.1"}', '0x20', '0+10x20'],
    ['cluster_raft_flush_duration_seconds_bucket{le="1"}', '0+10x20', '0+10x20'],
    ['cluster_raft_flush_duration_seconds_bucket{le="+Inf"}', '0+10x20', '0+10x20'],
  ],
  ManyElections: [['cluster_raft_elections_total{group="0"}', '0+1x20', '1x10 2x9']],
  TransactionInDoubt: [['cluster_oldest_transaction_in_doubt_seconds', '0+60x20', '5x20']],
  CertificateExpires: [['cluster_certificate_expires_seconds', '86400x20', '2592000x20']],
  AuthorityExpires: [['cluster_authority_expires_seconds', '2592000x20', '31536000x20']],
  CopiesDiffer: [['cluster_copies_differ_total', '0x10 1x9', '1x20']],
  ReplicaCorrupt: [
    ['cluster_replica_corruptions_total', '1x20', '1x20'],
    ['process_start_time_seconds', '0x20', '-7200x20'],
  ],
  RepairStalled: [['cluster_check_failed{check="integrity"}', '1x20', '1x10 0x9']],
};

it('each alert fires for its fault, and not otherwise', async ({ skip }) => {
  const reason = obstacle('promtool');
  skip(reason !== '', reason);
  expect(Object.keys(alerts)).toEqual(
    readFileSync(deployed('alerts.yaml'), 'utf8').match(/(?<=- alert: )\w+/g),
  );
  const tests = Object.entries(alerts).flatMap(([name, series]) =>
    [true, false].map((fires) => ({
      interval: '1m',
      input_series: [
        ...series.map(([one, firing, quiet]) => ({ series: one, values: fires ? firing : quiet })),
        ...(name === 'ClusterDown' ? [] : [{ series: 'up{job="db",instance="other"}', values: '1x20' }]),
      ],
      promql_expr_test: [
        {
          expr: 'count by (alertname) (ALERTS{alertstate="firing"})',
          eval_time: '20m',
          exp_samples: fires ? [{ labels: `{alertname="${name}"}`, value: 1 }] : [],
        },
      ],
    })),
  );
  const directory = mkdtempSync(join(tmpdir(), 'alerts-'));
  writeFileSync(
    join(directory, 'tests.yml'),
    JSON.stringify({ rule_files: [deployed('alerts.yaml')], tests }),
  );
  const processes = await inNamespace(directory);
  expect(await processes.run('promtool', 'test', 'rules', 'tests.yml')).toContain('SUCCESS');
});

it(
  "the Dockerfile's installation runs a node, without the lab",
  async () => {
    const directory = mkdtempSync(join(tmpdir(), 'image-'));
    const processes = new Processes(directory);
    onTestFinished(async () => {
      await processes.kill();
      rmSync(directory, { recursive: true, maxRetries: 5 });
    });
    const { whole } = await packedRelease();
    cpSync(join(dirname(whole), 'image'), directory, { recursive: true });
    cpSync(whole, join(directory, basename(whole)));
    const [, install = ''] =
      /^RUN (npm ci[^]*?[^\\])$/m.exec(readFileSync(deployed('Dockerfile'), 'utf8')) ?? [];
    await run('sh', ['-c', install], directory);
    const cluster = 'node_modules/.bin/cluster';
    const node = processes.start(cluster, 'node', '--bind', '127.0.0.1:0', '--sql', '127.0.0.1:0');
    await vi.waitFor(() => expect(node.output).toContain('serving SQL'), patiently);
    expect(await processes.run(cluster, 'sql', '--csv', 'SELECT 6 * 7 AS answer')).toContain('42');
    await expect(processes.run(cluster, 'lab')).rejects.toThrow('The lab is not installed');
  },
  packTimeoutMs,
);
