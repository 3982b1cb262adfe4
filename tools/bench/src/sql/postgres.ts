/** A PostgreSQL primary with two streaming standbys. A commit waits until one of them has flushed it, like a Raft quorum of three. */
import { execFile, spawnSync } from 'node:child_process';
import { chmod, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { freePorts, hasCommand } from '@cluster/programs';
import pg from 'pg';
import { type Foreign, type Workplace } from '../process/workplace.ts';

export interface PostgresCluster {
  readonly url: string;
  stop(): Promise<void>;
}

const startMaxMs = 60_000;
/** PostgreSQL refuses to run as root. */
const prefix =
  process.getuid?.() === 0 ? ['setpriv', '--reuid=65534', '--regid=65534', '--clear-groups'] : [];

/** The directory of the server programs, according to `pg_config`. Null: they are not installed, or cannot run. */
export function findPostgres(): string | null {
  const { status, stdout } = spawnSync('pg_config', ['--bindir'], { encoding: 'utf8' });
  if (status !== 0) return null;
  const [command, ...args] = [...prefix, join(stdout.trim(), 'postgres'), '--version'];
  return hasCommand(command, ...args) ? stdout.trim() : null;
}

/** @param bin of {@link findPostgres}. */
export async function startPostgres(place: Workplace, bin: string): Promise<PostgresCluster> {
  const home = join(place.folder, 'postgres');
  await mkdir(home);
  if (prefix.length > 0) await Promise.all([chmod(place.folder, 0o711), chmod(home, 0o1777)]);
  const [primary = 0, ...standbys] = await freePorts(3);
  const url = `postgres://bench@127.0.0.1:${primary}/postgres`;
  const servers: Foreign[] = [];
  let failure: Error | null = null;
  const start = async (port: number, program: string, ...options: readonly string[]): Promise<void> => {
    const directory = join(home, String(port));
    const [command = '', ...args] = [...prefix, join(bin, program), '--no-sync', '-D', directory, ...options];
    await promisify(execFile)(command, args, { cwd: home });
    const settings = [
      'listen_addresses=127.0.0.1',
      'unix_socket_directories=',
      'synchronous_standby_names=ANY 1 (*)',
    ];
    const all = ['-D', directory, '-p', String(port), ...settings.flatMap((one) => ['-c', one])];
    const onDeath = (error: Error): void => void (failure ??= error);
    servers.push(place.startForeign('postgres', [join(bin, 'postgres'), ...all], { prefix, onDeath }));
  };
  const untilStandbys = async (count: number): Promise<void> => {
    for (const dueMs = Date.now() + startMaxMs; (await standbysOf(url)) !== count; await sleep(100))
      if (failure !== null || Date.now() > dueMs)
        throw (
          failure ?? new Error(`PostgreSQL did not start with ${count} standbys within ${startMaxMs} ms.`)
        );
  };
  await start(primary, 'initdb', '-U', 'bench', '-A', 'trust', '--no-locale');
  await untilStandbys(0);
  for (const port of standbys) await start(port, 'pg_basebackup', '-d', url, '-R', '-c', 'fast');
  await untilStandbys(standbys.length);
  // SIGKILL would leave their shared memory behind.
  return { url, stop: async () => void (await Promise.all(servers.map((server) => server.kill('SIGINT')))) };
}

/** How many standbys take part in the quorum. Null: the primary does not accept connections. */
async function standbysOf(url: string): Promise<number | null> {
  const client = new pg.Client(url);
  try {
    await client.connect();
    return (await client.query("SELECT FROM pg_stat_replication WHERE sync_state = 'quorum'")).rowCount;
  } catch {
    return null;
  } finally {
    await client.end();
  }
}
