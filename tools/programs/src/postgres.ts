/** Real PostgreSQL servers on loopback, for tests and benchmarks. */
import { execFileSync, spawnSync } from 'node:child_process';
import { chmodSync, chownSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { freePorts } from './free-ports.ts';
import { type Child, Supervisor } from './supervisor.ts';

const debian = '/usr/lib/postgresql';
const startMaxMs = 60_000;

/** The directory of the server programs; undefined if PostgreSQL is not installed. */
export function findPostgres(): string | undefined {
  const { status, stdout } = spawnSync('pg_config', ['--bindir'], { encoding: 'utf8' });
  return [
    ...(status === 0 ? [stdout.trim()] : []),
    ...(process.env['PATH'] ?? '').split(delimiter),
    ...(existsSync(debian) ? readdirSync(debian).map((version) => join(debian, version, 'bin')) : []),
  ].find((directory) =>
    ['initdb', 'postgres', 'pg_basebackup'].every((name) => existsSync(join(directory, name))),
  );
}

const idOfNobody = (flag: string): number => Number(execFileSync('id', [flag, 'nobody']));

export const urlOf = (port: number, database = 'postgres'): string =>
  `postgres://test@127.0.0.1:${port}/${database}`;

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

export interface PostgresOptions {
  /** Receives the step that ends the server and removes its data. That step signals the server synchronously. */
  readonly defer: (cleanup: () => Promise<void>) => void;
  /** Such as `fsync=off`. */
  readonly settings: readonly string[];
  /** Makes it a streaming replica. */
  readonly primary?: Postgres;
  /** A temporary directory for its data, which other users may then traverse. Default: that of the system. */
  readonly parent?: string;
}

/** Suspends a server, so that it neither starts nor reaps a process, and signals its children. Each has its own process group. */
function signalChildren(server: Child, signal: NodeJS.Signals): void {
  server.kill('SIGSTOP');
  const children = readFileSync(`/proc/${server.pid}/task/${server.pid}/children`, 'utf8');
  for (const pid of children.match(/\d+/g) ?? []) process.kill(Number(pid), signal);
}

/** Resolves when the server accepts queries. */
export async function startPostgres({
  defer,
  settings,
  primary,
  parent,
}: PostgresOptions): Promise<Postgres> {
  const bin = findPostgres();
  if (bin === undefined) throw new Error('PostgreSQL is not installed.');
  const directory = mkdtempSync(join(parent ?? tmpdir(), 'postgres-'));
  let child: Child | undefined;
  // SIGKILL would leave its shared memory behind.
  const crash = async (): Promise<void> => {
    await child?.stop('SIGQUIT');
  };
  let isRemoved = false;
  defer(async () => {
    isRemoved = true;
    await crash();
    rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
  });
  // PostgreSQL refuses to run as root.
  const user = process.getuid?.() === 0 ? { uid: idOfNobody('-u'), gid: idOfNobody('-g') } : null;
  if (user !== null) {
    chownSync(directory, user.uid, user.gid);
    if (parent !== undefined) chmodSync(parent, 0o711);
  }
  const supervisor = new Supervisor({ cwd: directory, user });
  const [program, ...args] = primary
    ? ['pg_basebackup', '-d', urlOf(primary.port), '-R', '-c', 'fast']
    : ['initdb', '-U', 'test', '-A', 'trust', '--no-locale'];
  await supervisor.run(join(bin, program), ...args, '--no-sync', '-D', directory);
  const [port = 0] = await freePorts(1);
  const all = [`port=${port}`, 'listen_addresses=127.0.0.1', 'unix_socket_directories=', ...settings];
  const flags = ['-D', directory, ...all.flatMap((one) => ['-c', one])];
  const query = async (sql: string, database?: string): Promise<unknown[]> => {
    const client = new pg.Client(urlOf(port, database)).on('error', () => undefined);
    await client.connect();
    try {
      return (await client.query({ text: sql, rowMode: 'array' })).rows.flat();
    } finally {
      await client.end();
    }
  };
  const launch = async (): Promise<Child> => {
    for (const dueMs = Date.now() + startMaxMs; ; await sleep(100)) {
      if (isRemoved) throw new Error('PostgreSQL was removed while it was starting.');
      // The server refuses to start while a process of its predecessor still has the shared memory.
      if (child?.running !== true) child = supervisor.start('postgres', [join(bin, 'postgres'), ...flags]);
      try {
        await query('SELECT 1');
        return child;
      } catch (cause) {
        if (Date.now() > dueMs)
          throw new Error(`PostgreSQL did not start within ${startMaxMs} ms.`, { cause });
      }
    }
  };
  let server = await launch();
  const restart = async (signal: NodeJS.Signals): Promise<void> => {
    if (signal === 'SIGKILL') signalChildren(server, signal);
    await server.stop(signal);
    server = await launch();
  };
  const freeze = async (forMs: number): Promise<void> => {
    signalChildren(server, 'SIGSTOP');
    await sleep(forMs);
    signalChildren(server, 'SIGCONT');
    server.kill('SIGCONT');
  };
  return { port, query, crash, restart, freeze };
}
