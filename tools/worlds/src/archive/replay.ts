/** Restores each Raft group of a backup as a sole voter, on a machine of its own, and reads what its database then has. */
import { memoryDisk } from '@cluster/core';
import { toPromise } from '@cluster/core/support';
import { SnapshotFiles, WriteAheadLog } from '@cluster/raft';
import { RaftReplica } from '@cluster/raft/internal';
import { type BackedUpLog, LogCopy } from '@cluster/raft/support';
import type { NodePorts } from '@cluster/sim';
import { SimulatedPorts, sqliteOn } from '@cluster/sql/internal';
import type { Database } from '@cluster/transactions';
import type { Deployment } from '../cluster/deployment.ts';
import { ListDatabase, type Lists, readSql } from '../cluster/list-database.ts';
import { Process } from '../cluster/process.ts';

/** One shard after a restore. */
export interface Restored {
  readonly group: number;
  readonly lists: Lists;
  /** The transaction that still holds its lock. */
  readonly holder: string | undefined;
}

export async function* streamOf(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  yield bytes;
}

const noChannel = { send: () => undefined, onMessage: () => undefined };

export class Replayer extends Process<null> {
  readonly #deployment: Deployment;

  constructor(deployment: Deployment, ports: NodePorts) {
    super(deployment.world, ports);
    this.#deployment = deployment;
    this.started = null;
  }

  override get api(): null {
    return null;
  }

  isDiskFull(): boolean {
    return false;
  }

  warn(message: string): void {
    this.#deployment.note(`  ${this.name} warn: ${message}`);
  }

  /** @param keysOf the lists to read. */
  async restore(backup: Uint8Array, keysOf: (group: number) => readonly number[]): Promise<Restored[]> {
    const shards: Restored[] = [];
    for (const log of await LogCopy.logsIn(streamOf(backup)))
      shards.push(await this.#restoreOne(backup, log, keysOf(log.groupId)));
    return shards;
  }

  async #restoreOne(backup: Uint8Array, log: BackedUpLog, keys: readonly number[]): Promise<Restored> {
    const { clock, entropy: prng, name: nodeId, world } = this;
    const [disk, group, sqlPorts] = [memoryDisk(), log.groupId, new SimulatedPorts(this)];
    const voter = { nodeId, log: LogCopy.drawLogId(log.log ?? '1', prng) };
    await new LogCopy(disk, 'log', group).restoreFrom(streamOf(backup), log, voter);
    const database: Database =
      this.#deployment.mix.database === 'sqlite'
        ? sqliteOn(sqlPorts, { dir: this.#deployment.newDirectory() })
        : new ListDatabase({
            world,
            node: nodeId,
            group,
            dir: `${world.steps}.${group}`,
            prng,
            flushes: false,
          });
    const replica = new RaftReplica(
      { nodeId, groupId: group, voters: [nodeId] },
      {
        clock,
        seed: prng.u32(),
        channel: noChannel,
        storage: new WriteAheadLog({ disk, directory: 'log/wal', growthBytes: 4096 }),
        snapshots: new SnapshotFiles({ disk, directory: 'log/snapshots' }),
        stateMachine: database.stateMachine,
      },
    );
    try {
      await toPromise<void>((done) => replica.start(done));
      await toPromise<number>((done) => replica.barrier(done));
      const lists: Lists = {};
      for (const key of keys) lists[key] = await listIn(database, key);
      return { group, lists, holder: database.transactions?.holder()?.id };
    } finally {
      replica.stop();
      await database.released?.();
      sqlPorts.dispose();
    }
  }
}

/** A point may precede `CREATE TABLE`. */
async function listIn(database: Database, key: number): Promise<string[]> {
  try {
    const { rows } = await database.read(readSql(key), [], new AbortController().signal);
    return rows.map(([element]) => String(element));
  } catch (error) {
    if (String(error).includes('no such table')) return [];
    throw error;
  }
}
