/** A real S3 server on loopback, for tests and benchmarks. */
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePorts } from './free-ports.ts';
import { Supervisor } from './supervisor.ts';

const parts = ['s3', 'filer', 'master', 'volume'];
const startMaxMs = 120_000;
const [accessKey, secretKey] = ['TESTACCESSKEY', 'test-secret-key'];

/** The server program, from the `PATH` or where `.ci/install` puts it; undefined if SeaweedFS is not installed. */
export const findSeaweedfs = (): string | undefined =>
  [...(process.env['PATH'] ?? '').split(delimiter), join(homedir(), '.cache/cluster-seaweedfs/bin')]
    .map((directory) => join(directory, 'weed'))
    .find(existsSync);

export interface S3Server {
  /** The URL of an empty bucket, such as `s3://backups`. */
  readonly bucket: string;
  /** The endpoint, the region and the credentials. */
  readonly env: Readonly<Record<string, string>>;
  /** Suspends the server, so that its connections stay open and silent. @returns a function that resumes it. */
  freeze(): () => void;
}

/**
 * Resolves when the bucket accepts objects.
 * @param defer receives the step that ends the server and removes its data.
 */
export async function startSeaweedfs(defer: (cleanup: () => Promise<void>) => void): Promise<S3Server> {
  const weed = findSeaweedfs();
  if (weed === undefined) throw new Error('SeaweedFS is not installed: run .ci/install.');
  const [first = 0] = await freePorts(1, 8);
  const directory = mkdtempSync(join(tmpdir(), 'seaweedfs-'));
  const supervisor = Supervisor.isolated(directory);
  defer(async () => {
    await supervisor.killAll();
    rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
    // No flag moves these sockets.
    for (const [i, part] of parts.entries())
      rmSync(`/tmp/seaweedfs-${part}-grpc-${first + 4 + i}.sock`, { force: true });
  });
  const identity = { name: 'test', credentials: [{ accessKey, secretKey }], actions: ['Admin'] };
  writeFileSync(join(directory, 's3.json'), JSON.stringify({ identities: [identity] }));
  const flags = {
    dir: directory,
    ip: '127.0.0.1',
    'ip.bind': '127.0.0.1',
    's3.ip.bind': '127.0.0.1',
    'master.telemetry': false,
    'master.volumeSizeLimitMB': 1024,
    'master.electionTimeout': '500ms',
    'master.raftHashicorp': true,
    'volume.max': 32,
    s3: true,
    's3.config': join(directory, 's3.json'),
    's3.port.iceberg': 0,
    's3.localSocket': join(directory, 's3.sock'),
    'filer.localSocket': join(directory, 'filer.sock'),
    ...Object.fromEntries(
      parts.flatMap((part, i) => [
        [`${part}.port`, first + i],
        [`${part}.port.grpc`, first + 4 + i],
      ]),
    ),
  };
  const args = Object.entries(flags).map(([name, value]) => `-${name}=${String(value)}`);
  const server = supervisor.start('seaweedfs', [weed, 'server', ...args]);
  const endpoint = `http://127.0.0.1:${first}`;
  // A directory under /buckets of the filer is a bucket. The first write also allocates its volumes.
  const probe = `http://127.0.0.1:${first + 1}/buckets/backups/probe`;
  const isReady = async (): Promise<boolean> => {
    const signal = AbortSignal.timeout(10_000);
    await fetch(endpoint, { method: 'HEAD', signal });
    const { ok } = await fetch(probe, { method: 'PUT', body: 'probe', signal });
    return ok && (await fetch(probe, { method: 'DELETE', signal })).ok;
  };
  for (const dueMs = Date.now() + startMaxMs; !(await isReady().catch(() => false)); await sleep(100))
    if (!server.running || Date.now() > dueMs) throw new Error(`SeaweedFS did not start.\n${server.output}`);
  return {
    bucket: 's3://backups',
    env: {
      AWS_ENDPOINT_URL: endpoint,
      AWS_REGION: 'us-east-1',
      AWS_ACCESS_KEY_ID: accessKey,
      AWS_SECRET_ACCESS_KEY: secretKey,
    },
    freeze: () => {
      server.kill('SIGSTOP');
      return () => server.kill('SIGCONT');
    },
  };
}
