/** Reads on a replica of this node: `read()`, and `rows()` for callers here and elsewhere. */
import { throwIfAborted } from '@cluster/core';
import type { Database, QueryRows, SqlValue } from '@cluster/transactions';
import type { LogComponent } from '../replication/ports.ts';
import { logMissing, managerError } from '../errors.ts';
import type { ReadOptions } from './options.ts';
import { type RowsOptions, rowsOfNodes } from './row-streams.ts';
import type { RunningNode } from '../running-node.ts';

type Params = readonly SqlValue[];
type Rows = AsyncGenerator<readonly SqlValue[]>;

/** A database and the log that it follows. */
interface Replica {
  readonly group: number;
  readonly database: Database;
  readonly log: LogComponent;
}

export class ReplicaReads {
  readonly #node: RunningNode;

  constructor(node: RunningNode) {
    this.#node = node;
  }

  async read(sql: string, params: Params, options: Omit<ReadOptions, 'params'>): Promise<QueryRows> {
    const { environment, runtime } = this.#node;
    const { components, freshness } = this.#node.services('read');
    const { consistency = 'linearizable', group = 0 } = options;
    const shard = environment.shards?.find((one) => one.group === group);
    const held = group === 0 ? { log: components.log, freshness } : runtime.shardLogs.take(group);
    const database = group === 0 ? environment.database : (shard?.database ?? null);
    if (database === null) throw managerError('MANAGER_DATABASE_REQUIRED', 'There is no database to read.');
    if (held.log === null) throw logMissing('read', group === 0 ? runtime.logFailure : null);
    const deadline = this.#node.deadline(options).ofRead();
    if (!database.classify(sql, params).readOnly) {
      const advice = 'Use query() for statements that write.';
      throw managerError('MANAGER_MESSAGE_INVALID', 'read takes statements that only read.', { advice });
    }
    if (consistency !== 'stale') {
      await held.log.barrier({ consistency, timeoutMs: deadline.leftMs, signal: deadline.signal });
      await shard?.decided(deadline);
    } else if (held.freshness?.isFresh !== true) {
      throw managerError('MANAGER_REPLICA_BEHIND', 'This replica is behind by more than maxStalenessMs.');
    }
    return (
      (await database.readNow?.(sql, params)) ??
      deadline.run((signal) => database.read(sql, params, signal), 'MANAGER_QUERY_TIMEOUT')
    );
  }

  /** The rows for the application, from this replica or that of another node. */
  async *rows(sql: string, params: Params, options: RowsOptions): Rows {
    const { environment } = this.#node;
    const services = this.#node.services('rows');
    const { log, messenger } = services.components;
    const { database } = environment;
    if (database === null) throw managerError('MANAGER_DATABASE_REQUIRED', 'There is no database to read.');
    throwIfAborted(options.signal);
    if (log === null) {
      const others = services.replicas().filter((id) => id !== environment.nodeId);
      return yield* rowsOfNodes(messenger, others, { sql, params, signal: options.signal });
    }
    yield* this.#rowsOf({ group: 0, database, log }, sql, params, options, services.self);
  }

  /** The rows for another process, from the database that it uses. */
  rowsFor(sql: string, params: Params, reader: string): AsyncIterable<readonly SqlValue[]> {
    const { log } = this.#node.services('rows').components;
    const { database } = this.#node.environment;
    const replica = this.#node.runtime.databases.replicaFor(reader);
    if (replica) {
      const { group, database: its } = replica.shard;
      return this.#rowsOf({ group, database: its, log: replica.log }, sql, params, {}, reader);
    }
    if (replica === undefined) throw managerError('MANAGER_NO_ENDPOINT', 'This node has no such database.');
    if (log === null || database === null) return this.rows(sql, params, {});
    return this.#rowsOf({ group: 0, database, log }, sql, params, {}, reader);
  }

  async *#rowsOf(
    { group, database, log }: Replica,
    sql: string,
    params: Params,
    options: RowsOptions,
    caller: string,
  ): Rows {
    if (database.rows === undefined) return yield* (await this.read(sql, params, { ...options, group })).rows;
    const { signal, leftMs } = this.#node.deadline(options);
    await log.barrier({ timeoutMs: leftMs, signal });
    for await (const row of database.rows(sql, params, caller)) {
      throwIfAborted(options.signal);
      yield row;
    }
  }
}
