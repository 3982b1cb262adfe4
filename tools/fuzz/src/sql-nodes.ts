/** Simulated nodes with real SQLite databases. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { type ClusterError, toPromise } from '@cluster/core';
import { simulatedManager } from '@cluster/manager/simulated';
import type { World } from '@cluster/sim';
import type { SqliteDatabase } from '@cluster/sql';
import { ClusterAccess } from '@cluster/sql/internal';
import { releasedVersion, today } from './targets/sql-version.ts';

export type Manager = ReturnType<typeof simulatedManager>;

export const voters = ['n1', 'n2', 'n3'];

/** Closing aborts the open transactions. The promises of a simulated crashed node then continue, and may open the files again. */
async function release(database: SqliteDatabase | undefined): Promise<void> {
  await database?.released();
  await setImmediate();
  await database?.released();
}

export class SqlNodes {
  readonly managers = new Map<string, Manager>();
  readonly databases = new Map<string, SqliteDatabase>();
  /** The nodes whose database is that of the last release. */
  readonly old = new Set<string>();
  readonly #world: World;
  readonly #skipsEntries: boolean;
  readonly #folder = mkdtempSync(join(tmpdir(), 'sql-world-'));

  /** @param names those that are not {@link voters} are gateways. @param skipsEntries an injected bug of n1. */
  constructor(world: World, names: readonly string[], skipsEntries = false) {
    this.#skipsEntries = skipsEntries;
    this.#world = world;
    for (const name of names)
      world.spawn(
        name,
        (ports) => {
          const seeds = names.map((other) => `${world.addressOf(other)}:7946`);
          const database = this.databases.get(name) as SqliteDatabase;
          const manager = simulatedManager(ports, { database, config: { voters, join: seeds } });
          this.managers.set(name, manager);
          ClusterAccess.of(manager, ports.clock);
          manager.start().catch((error: ClusterError) => world.fail('a node starts', error.line));
          return {};
        },
        { down: true },
      );
  }

  /** Virtual time stands still while the files are opened. */
  async start(name: string): Promise<void> {
    // At its end, the nemesis restarts all nodes that are down.
    if (this.#world.isUp(name)) this.#world.crash(name);
    await release(this.databases.get(name));
    const version = (this.old.has(name) ? await releasedVersion() : null) ?? today;
    const skips = this.#skipsEntries && name === 'n1';
    const skipped = skips ? { skipEntries: Array.from({ length: 20 }, (_, at) => 10 + at) } : {};
    const database = version.sqlite({ dir: join(this.#folder, name), worker: null, ...skipped });
    await toPromise((done) => database.stateMachine.restore(done));
    // Read barriers send this query. The database's own fast path would depend on real time.
    Object.assign(database, {
      readNow: (sql: string) => (sql === 'SELECT 1' ? { columns: ['1'], rows: [[1]] } : null),
    });
    this.databases.set(name, database);
    this.#world.restart(name);
  }

  async close(): Promise<void> {
    for (const database of this.databases.values()) await release(database);
    rmSync(this.#folder, { recursive: true });
  }
}
