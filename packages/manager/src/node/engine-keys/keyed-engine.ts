/**
 * Adds idempotency keys to an open storage engine. It responds to retries itself, and carries the keys in the engine's metadata and
 * snapshots, so a key is stored atomically with its write. The engine and the state machine around it see none of that.
 */
import type { EngineBatch, SnapshotRecord, StorageEngine } from '@cluster/raft/node';
import type { EngineCodec } from '../engine-codec.ts';
import { inTransactions } from '../engine-metadata.ts';
import {
  decodeKey,
  encodeKey,
  fingerprintOf,
  isKeyValue,
  type KeyedWrite,
  KeyTable,
  type StoredKey,
} from './key-table.ts';

type Entries = EngineBatch['entries'];
type Inner = Pick<StorageEngine, 'apply' | 'install' | 'metadata' | 'snapshot'>;

/** A snapshot with keys starts with the record `[snapshotHeader, their count]`, and the records of their values. */
const snapshotHeader = '\0@cluster/idempotency keys';

export class KeyedEngine {
  readonly #engine: Inner;
  readonly #codec: EngineCodec;
  readonly #onUse: () => Promise<void>;
  #table = new KeyTable();
  #isLoaded = false;

  /** @param onUse is awaited before a key is stored, and once stored ones are found. */
  constructor(engine: Inner, codec: EngineCodec, onUse: () => Promise<void>) {
    this.#engine = engine;
    this.#codec = codec;
    this.#onUse = onUse;
  }

  /**
   * How many of these entries one batch may have. The engine returns its results together, so a batch ends before a write whose fate
   * may depend on the result of an earlier one. Replicas then agree, however Raft has batched the entries for each.
   */
  batchLength(entries: Entries): number {
    const table = this.#table;
    const executed = new Set<string>();
    for (const [at, { command }] of entries.entries()) {
      const write = this.#codec.keyOf(command);
      if (write === null) continue;
      const id = fingerprintOf(write.key);
      const isNew = table.get(id) === undefined && !executed.has(id);
      if (executed.size > 0 && !(isNew && table.size + executed.size < write.keysMax)) return at;
      if (this.#responseTo(id, write) === null) executed.add(id);
    }
    return entries.length;
  }

  /** @param batch is no longer than {@link batchLength} allows. */
  apply(batch: EngineBatch): unknown {
    const isKeyed = batch.entries.some(({ command }) => this.#codec.mayHaveKey(command));
    return isKeyed ? this.#applyKeyed(batch) : this.#engine.apply(batch);
  }

  /** The other metadata. The first call loads the keys. */
  async *metadata(): AsyncGenerator<Uint8Array> {
    const keys: StoredKey[] = [];
    for await (const value of await this.#engine.metadata())
      if (!isKeyValue(value)) yield value;
      else if (!this.#isLoaded) keys.push(decodeKey(value));
    if (!this.#isLoaded) await this.#load(keys);
  }

  async *snapshot(signal?: AbortSignal): AsyncGenerator<SnapshotRecord> {
    const keys = this.#table.toArray();
    let isFirst = true;
    // The keys wait for the engine's first record, after which batches are applied again.
    for await (const record of await this.#engine.snapshot(signal)) {
      // An empty header keeps a user's key from being taken for one.
      if (isFirst && (keys.length > 0 || record?.[0] === snapshotHeader)) yield* recordsOf(keys);
      isFirst = false;
      yield record;
    }
    if (isFirst && keys.length > 0) yield* recordsOf(keys);
  }

  async install(batches: AsyncIterable<readonly SnapshotRecord[]>, signal?: AbortSignal): Promise<void> {
    const keys: StoredKey[] = [];
    this.#table = new KeyTable();
    await this.#engine.install(withoutKeys(batches, keys), signal);
    await this.#load(keys);
    for (const changes of inTransactions(keys.values().map(encodeKey))) {
      if (signal?.aborted === true) return;
      await this.#engine.apply({ entries: [], complete: () => changes });
    }
  }

  async #load(keys: readonly StoredKey[]): Promise<void> {
    this.#table = new KeyTable(keys);
    this.#isLoaded = true;
    if (keys.length > 0) await this.#onUse();
  }

  async #applyKeyed(batch: EngineBatch): Promise<void> {
    const [codec, table] = [this.#codec, this.#table];
    const steps = batch.entries.map(({ command }) => {
      const write = codec.keyOf(command);
      const id = write === null ? '' : fingerprintOf(write.key);
      return { id, write, response: write && this.#responseTo(id, write) };
    });
    if (steps.some(({ write }) => write !== null)) await this.#onUse();
    await this.#engine.apply({
      entries: batch.entries.filter((_, at) => steps[at]?.response === null),
      complete: (results) => {
        // The engine may retry its transaction.
        table.rollBack();
        let next = 0;
        const all = steps.map(({ id, response, write }) => {
          if (response !== null) return response;
          const result = results[next++] as Uint8Array;
          // A rejected write changes nothing, so it does not use up its key.
          if (write !== null && codec.isApplied(result)) table.add(id, write, result);
          return result;
        });
        return [...batch.complete(all), ...table.changes];
      },
    });
    table.commit();
  }

  /** The result of a write that the engine must not execute. Null for any other. */
  #responseTo(id: string, write: KeyedWrite): Uint8Array | null {
    const stored = this.#table.get(id);
    if (stored === undefined || stored.expiresAtMs < write.atMs)
      return this.#table.isFull(write)
        ? this.#codec.encodeRefusal(
            'MANAGER_IDEMPOTENCY_KEYS_FULL',
            `The write was rejected: the database has reached its limit of ${write.keysMax} idempotency keys.`,
          )
        : null;
    if (stored.digest !== write.digest)
      return this.#codec.encodeRefusal(
        'MANAGER_IDEMPOTENCY_KEY_REUSED',
        'The write was rejected: its idempotency key was already used for a different write.',
      );
    if (stored.result !== '') return Buffer.from(stored.result, 'latin1');
    return this.#codec.encodeRefusal(
      'MANAGER_IDEMPOTENCY_RESULT_EVICTED',
      'The write with this idempotency key was applied, but its result is no longer stored.',
    );
  }
}

function* recordsOf(keys: readonly StoredKey[]): Generator<SnapshotRecord> {
  yield [snapshotHeader, String(keys.length)];
  for (const changes of inTransactions(keys.values().map(encodeKey))) yield changes.map(([, value]) => value);
}

/** @param keys gets those of the snapshot. */
async function* withoutKeys(
  batches: AsyncIterable<readonly SnapshotRecord[]>,
  keys: StoredKey[],
): AsyncGenerator<readonly SnapshotRecord[]> {
  let count: number | undefined;
  for await (const records of batches) {
    let at = count === undefined && records[0]?.[0] === snapshotHeader ? 1 : 0;
    count ??= at === 0 ? 0 : Number(records[0]?.[1]);
    while (keys.length < count && at < records.length)
      for (const value of records[at++] ?? []) keys.push(decodeKey(value as Uint8Array));
    if (at < records.length) yield at === 0 ? records : records.slice(at);
  }
}
