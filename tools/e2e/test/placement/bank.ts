/**
 * Transfers between shards. Each books a debit and a credit in ledgers without a unique key, so a write that is applied twice shows.
 *
 * With SQLite, a transfer is a transaction. `engineDatabase()` has none, so with LevelDB it is two steps, which the client's session makes
 * idempotent.
 */
import assert from 'node:assert/strict';
import { hash, randomBytes, randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterClient } from '@cluster/manager/node';
import type { LevelCluster } from '../leveldb/cluster.ts';

export type Engine = 'SQLite' | 'LevelDB';

interface Transfer {
  readonly id: number;
  readonly from: number;
  readonly to: number;
  readonly amount: number;
}

const documentsPerShard = 64;
const tellers = 2;
const pauseMs = { min: 100, max: 5000 };

export class Bank {
  /** The transfers that must be in the ledgers. Any other is there completely or not at all. */
  acknowledged = new Set<number>();
  readonly #cluster: LevelCluster;
  readonly #client: ClusterClient;
  readonly #isSql: boolean;
  readonly #groups: readonly number[];
  readonly #transfers: Transfer[] = [];
  readonly #documents: { readonly group: number; readonly key: string; readonly digest: string }[] = [];

  constructor(cluster: LevelCluster, client: ClusterClient, engine: Engine, shardCount: number) {
    this.#cluster = cluster;
    this.#client = client;
    this.#isSql = engine === 'SQLite';
    this.#groups = Array.from({ length: shardCount }, (_, at) => 3 + at);
  }

  /** Fills each shard with random documents. */
  async fill(shardBytes: number): Promise<void> {
    const schema = 'CREATE TABLE ledger (id, amount); CREATE TABLE documents (key PRIMARY KEY, value)';
    const put = this.#isSql ? 'INSERT INTO documents VALUES (?, ?)' : 'PUT';
    for (const group of this.#groups) {
      if (this.#isSql) await this.#client.query(schema, { group });
      for (let at = 0; at < documentsPerShard; at++) {
        const [key, value] = [
          `document/${at}`,
          randomBytes((0.75 * shardBytes) / documentsPerShard).toString('base64'),
        ];
        await this.#client.query(put, { group, params: [key, value] });
        this.#documents.push({ group, key, digest: hash('sha1', value) });
      }
    }
  }

  /** Keeps transferring through these nodes until the work is done. @returns the errors of the transfers that failed. */
  async during(nodes: readonly string[], work: () => Promise<unknown>): Promise<string[]> {
    const state = { isDone: false };
    const errors: string[] = [];
    const teller = async (): Promise<void> => {
      do {
        const startMs = performance.now();
        await this.#transfer(pick(nodes)).catch((error: unknown) => errors.push(String(error)));
        // A busy machine needs its CPU time for the moves.
        await sleep(Math.min(pauseMs.max, pauseMs.min + 2 * (performance.now() - startMs)));
      } while (!state.isDone);
    };
    await Promise.all([
      ...Array.from({ length: tellers }, teller),
      work().finally(() => (state.isDone = true)),
    ]);
    return errors;
  }

  async verifyLedgers(): Promise<void> {
    const entries = (await Promise.all(this.#groups.map((group) => this.#ledger(group)))).flat();
    const booked = new Set(entries.map(([id]) => id));
    const expected = this.#transfers
      .filter(({ id }) => this.acknowledged.has(id) || booked.has(id))
      .flatMap(({ id, from, to, amount }) => [`${id},${-amount},${from}`, `${id},${amount},${to}`]);
    assert.deepEqual(entries.map(String).toSorted(), expected.toSorted());
    assert.equal(
      entries.reduce((sum, [, amount = 0]) => sum + amount, 0),
      0,
    );
  }

  async verifyDocuments(): Promise<void> {
    const get = this.#isSql ? 'SELECT key, value FROM documents WHERE key = ?' : 'GET';
    for (const { group, key, digest } of this.#documents) {
      const { rows } = await this.#client.query(get, { group, params: [key] });
      assert.equal(hash('sha1', String(rows[0]?.[1])), digest, `${key} in shard-${group}`);
    }
  }

  async #transfer(nodeId: string): Promise<void> {
    const [id, from, amount] = [this.#transfers.length, pick(this.#groups), randomInt(1, 100)];
    // Within one shard, SQLite uses an interactive transaction.
    const to = id % 4 === 0 ? from : pick(this.#groups);
    this.#transfers.push({ id, from, to, amount });
    if (this.#isSql) await this.#cluster.call(nodeId, 'transfer', { id, from, to, amount });
    else {
      await this.#client.query('APPEND', { group: from, params: ['ledger', `,[${id},${-amount}]`] });
      await this.#client.query('APPEND', { group: to, params: ['ledger', `,[${id},${amount}]`] });
    }
    this.acknowledged.add(id);
  }

  /** Its entries, as ID, amount and group. */
  async #ledger(group: number): Promise<number[][]> {
    const [sql, params] = this.#isSql ? ['SELECT id, amount FROM ledger', []] : ['GET', ['ledger']];
    const { rows } = await this.#client.query(sql, { group, params, consistency: 'linearizable' });
    const entries = this.#isSql
      ? rows
      : (JSON.parse(`[${String(rows[0]?.[1] ?? '').slice(1)}]`) as typeof rows);
    return entries.map((entry) => [...entry.map(Number), group]);
  }
}

const pick = <T>(items: readonly T[]): T => items[randomInt(items.length)] as T;
