/** Real PostgreSQL servers on loopback, and a TCP proxy that can delay or intercept their traffic. */
import { type ChildProcess, execFile, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chownSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import pg from 'pg';
import { onTestFinished, vi } from 'vitest';

const debian = '/usr/lib/postgresql';
/** The directory of the server programs; undefined if PostgreSQL is not installed. */
export const postgresBin = [
  ...(process.env['PATH'] ?? '').split(delimiter),
  ...(existsSync(debian) ? readdirSync(debian).map((version) => join(debian, version, 'bin')) : []),
].find((directory) =>
  ['initdb', 'postgres', 'pg_basebackup'].every((name) => existsSync(join(directory, name))),
);

/** PostgreSQL refuses to run as root. */
const idOf = (flag: string) => Number(execFileSync('id', [flag, 'nobody']));
const user = process.getuid?.() === 0 ? { uid: idOf('-u'), gid: idOf('-g') } : {};

export const urlOf = (port: number, database = 'postgres') => `postgres://test@127.0.0.1:${port}/${database}`;

export interface Postgres {
  readonly port: number;
  query(sql: string, database?: string): Promise<unknown[]>;
  /** An immediate shutdown, which is a crash to its clients. */
  crash(): Promise<void>;
  /** Stops the server and starts it again. SIGINT is a fast shutdown. SIGKILL goes to all its processes (Linux only). */
  restart(signal: 'SIGINT' | 'SIGKILL'): Promise<void>;
  /** Suspends all its processes for a while (Linux only). */
  freeze(forMs: number): Promise<void>;
}

export async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  await once(server.close(), 'close');
  return port;
}

export async function stopProcess(child: ChildProcess, signal: NodeJS.Signals): Promise<void> {
  if (child.exitCode === null && child.signalCode === null && child.kill(signal)) await once(child, 'exit');
}

/** Suspends a server, so that it neither starts nor reaps a process, and signals its children. Each has its own process group. */
function signalChildren(server: ChildProcess, signal: NodeJS.Signals): void {
  server.kill('SIGSTOP');
  const children = readFileSync(`/proc/${server.pid}/task/${server.pid}/children`, 'utf8');
  for (const pid of children.match(/\d+/g) ?? []) process.kill(Number(pid), signal);
}

/** Starts a server until the end of the test. @param primary makes it a streaming replica. */
export async function startPostgres(primary?: Postgres): Promise<Postgres> {
  const directory = mkdtempSync(join(tmpdir(), 'postgres-'));
  if (user.uid !== undefined) chownSync(directory, user.uid, user.gid);
  const options = { ...user, cwd: directory };
  const [program, ...args] = primary
    ? ['pg_basebackup', '-d', urlOf(primary.port), '-R', '-c', 'fast']
    : ['initdb', '-U', 'test', '-A', 'trust', '--no-locale'];
  await promisify(execFile)(join(postgresBin!, program), [...args, '--no-sync', '-D', directory], options);
  const port = await freePort();
  const settings = [
    'listen_addresses=127.0.0.1',
    'unix_socket_directories=',
    'fsync=off',
    'max_prepared_transactions=100',
  ];
  const launch = () =>
    spawn(
      join(postgresBin!, 'postgres'),
      ['-D', directory, '-p', String(port), ...settings.flatMap((one) => ['-c', one])],
      { ...options, stdio: 'ignore' },
    );
  let child = launch();
  const crash = () => stopProcess(child, 'SIGQUIT');
  onTestFinished(async () => {
    await crash();
    rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
  });
  const query = async (sql: string, database?: string) => {
    const client = new pg.Client(urlOf(port, database)).on('error', () => undefined);
    await client.connect();
    try {
      return (await client.query({ text: sql, rowMode: 'array' })).rows.flat();
    } finally {
      await client.end();
    }
  };
  await vi.waitFor(() => query('SELECT 1'), { timeout: 60_000, interval: 100 });
  const restart = async (signal: NodeJS.Signals) => {
    if (signal === 'SIGKILL') signalChildren(child, signal);
    await stopProcess(child, signal);
    const connects = async () => {
      // The server refuses to start while a process of its predecessor still has the shared memory.
      if (child.exitCode !== null || child.signalCode !== null) child = launch();
      await query('SELECT 1');
    };
    await vi.waitFor(connects, { timeout: 60_000, interval: 200 });
  };
  const freeze = async (forMs: number) => {
    signalChildren(child, 'SIGSTOP');
    await sleep(forMs);
    signalChildren(child, 'SIGCONT');
    child.kill('SIGCONT');
  };
  return { port, query, crash, restart, freeze };
}

export interface Proxy {
  readonly url: string;
  delayMs: number;
  /** Sees each chunk from the client. Returns false to drop it. */
  onRequest: (text: string) => boolean;
}

export async function proxyTo({ port }: Postgres): Promise<Proxy> {
  const server = createServer((client) => {
    const upstream = connect(port, '127.0.0.1');
    client.on('data', (bytes) => proxy.onRequest(bytes.toString('latin1')) && upstream.write(bytes));
    upstream.on('data', (bytes) => setTimeout(() => client.write(bytes), proxy.delayMs));
    client.on('error', () => undefined).on('close', () => upstream.end());
    upstream.on('error', () => undefined).on('close', () => client.destroy());
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => void server.close());
  const proxy: Proxy = {
    url: urlOf((server.address() as AddressInfo).port),
    delayMs: 0,
    onRequest: () => true,
  };
  return proxy;
}
