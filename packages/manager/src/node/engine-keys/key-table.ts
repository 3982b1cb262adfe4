/**
 * The idempotency keys of an engine. They are kept in memory, and the engine stores them among its metadata.
 *
 *     k<id>  id 16 · digest 16 · expiresAtMs f64 · result
 *
 * Every decision depends only on the table and the command, which carries the time and the limits. So replicas agree, whatever their
 * clocks and settings. A key is never dropped before it expires: a full table refuses new ones, and only large results are evicted.
 */
import { hash } from 'node:crypto';
import type { MetadataChange } from '@cluster/raft/node';
import { isSealed, metadataTags, seal } from '../engine-metadata.ts';

/** What the command of a write says about its idempotency key. */
export interface KeyedWrite {
  readonly key: string;
  /** {@link fingerprintOf} its statement and parameters. */
  readonly digest: string;
  /** The time at the node that accepted it. */
  readonly atMs: number;
  readonly retentionMs: number;
  readonly keysMax: number;
  readonly resultBytesMax: number;
}

/** Immutable, so a snapshot can hold it. Strings need less memory than buffers. */
export interface StoredKey {
  readonly id: string;
  readonly digest: string;
  readonly expiresAtMs: number;
  /** As Latin-1. Empty: it was evicted. */
  readonly result: string;
}

// Replicas must agree on these, so changing one needs a new command version.
/** Expired keys that each new key removes. More than one, so that the table shrinks after a burst. */
const removedMax = 16;
/** Results that each new key evicts. Some engines limit the size of a transaction. */
const evictedMax = 256;
/** A result up to this size is kept as long as its key, and does not count towards `resultBytesMax`. */
const smallResultBytes = 128;

const tag = metadataTags.idempotencyKey;

/** 128 bits of SHA-256, so that every key needs the same space. */
export const fingerprintOf = (data: string | Uint8Array): string =>
  hash('sha256', data, 'buffer').toString('base64url', 0, 16);

export const isKeyValue = (value: unknown): value is Uint8Array => isSealed(tag, value);

export function encodeKey({ digest, expiresAtMs, id, result }: StoredKey): readonly [string, Uint8Array] {
  const head = Buffer.alloc(40);
  head.write(id, 0, 16, 'base64url');
  head.write(digest, 16, 16, 'base64url');
  head.writeDoubleBE(expiresAtMs, 32);
  return [`k${id}`, seal(tag, head, Buffer.from(result, 'latin1'))];
}

export function decodeKey(value: Uint8Array): StoredKey {
  const bytes = Buffer.from(value.buffer, value.byteOffset + 1, value.length - 5);
  return {
    id: bytes.toString('base64url', 0, 16),
    digest: bytes.toString('base64url', 16, 32),
    expiresAtMs: bytes.readDoubleBE(32),
    result: bytes.toString('latin1', 40),
  };
}

const largeBytesOf = (result = ''): number => (result.length > smallResultBytes ? result.length : 0);

const compare = (a: StoredKey, b: StoredKey): number =>
  a.expiresAtMs - b.expiresAtMs || (a.id < b.id ? -1 : Number(a.id > b.id));

/** Keys in the order of their expiry. Changes near either end are fast, and nearly all are there. */
class ExpiryOrder {
  #keys: (StoredKey | undefined)[] = [];
  #start = 0;

  get first(): StoredKey | undefined {
    return this.#keys[this.#start];
  }

  toArray(): StoredKey[] {
    return this.#keys.slice(this.#start) as StoredKey[];
  }

  /** Replaces a key with the same ID and expiry. */
  put(key: StoredKey): void {
    const at = this.#positionOf(key);
    if (this.#keys[at]?.id === key.id) this.#keys[at] = key;
    else this.#keys.splice(at, 0, key);
  }

  delete(key: StoredKey): void {
    if (key !== this.first) return void this.#keys.splice(this.#positionOf(key), 1);
    this.#keys[this.#start++] = undefined;
    if (2 * this.#start > this.#keys.length) [this.#keys, this.#start] = [this.toArray(), 0];
  }

  #positionOf(key: StoredKey): number {
    let [low, high] = [this.#start, this.#keys.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compare(this.#keys[middle] as StoredKey, key) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

export class KeyTable {
  readonly #byId = new Map<string, StoredKey>();
  readonly #all = new ExpiryOrder();
  readonly #large = new ExpiryOrder();
  #largeBytes = 0;
  /** By ID, what the uncommitted changes have replaced. */
  readonly #before = new Map<string, StoredKey | undefined>();

  constructor(keys: readonly StoredKey[] = []) {
    for (const key of keys.toSorted(compare)) this.#set(key.id, key);
  }

  /** Expired keys included. It never returns to 0. */
  get size(): number {
    return this.#byId.size;
  }

  /** What the engine must store for the uncommitted changes. */
  get changes(): readonly MetadataChange[] {
    return [...this.#before.keys()].map((id) => {
      const key = this.#byId.get(id);
      return key === undefined ? [`k${id}`, null] : encodeKey(key);
    });
  }

  toArray(): readonly StoredKey[] {
    return this.#all.toArray();
  }

  /** Even if it has expired. */
  get(id: string): StoredKey | undefined {
    return this.#byId.get(id);
  }

  isFull({ atMs, keysMax }: KeyedWrite): boolean {
    return this.size >= keysMax && this.#expired(atMs) === undefined;
  }

  /** Records a write that was applied. */
  add(id: string, { atMs, digest, resultBytesMax, retentionMs }: KeyedWrite, bytes: Uint8Array): void {
    this.#change(id, undefined);
    for (let count = 0, key; count < removedMax && (key = this.#expired(atMs)); count++)
      this.#change(key.id, undefined);
    const fitsAlone = bytes.length <= Math.max(smallResultBytes, resultBytesMax);
    const result = fitsAlone ? Buffer.from(bytes).toString('latin1') : '';
    const fits = (): boolean => this.#largeBytes + largeBytesOf(result) <= resultBytesMax;
    for (let count = 0, key; count < evictedMax && !fits() && (key = this.#large.first); count++)
      this.#change(key.id, { ...key, result: '' });
    const isKept = fits() || largeBytesOf(result) === 0;
    this.#change(id, { id, digest, expiresAtMs: atMs + retentionMs, result: isKept ? result : '' });
  }

  commit(): void {
    this.#before.clear();
  }

  /** Undoes the uncommitted changes. */
  rollBack(): void {
    for (const [id, key] of this.#before) this.#set(id, key);
    this.#before.clear();
  }

  #expired(atMs: number): StoredKey | undefined {
    const { first } = this.#all;
    return first !== undefined && first.expiresAtMs < atMs ? first : undefined;
  }

  #change(id: string, key: StoredKey | undefined): void {
    this.#before.getOrInsert(id, this.#byId.get(id));
    this.#set(id, key);
  }

  #set(id: string, key: StoredKey | undefined): void {
    const old = this.#byId.get(id);
    this.#largeBytes += largeBytesOf(key?.result) - largeBytesOf(old?.result);
    if (old !== undefined && old.expiresAtMs !== key?.expiresAtMs) this.#all.delete(old);
    if (old !== undefined && largeBytesOf(old.result) > 0) this.#large.delete(old);
    if (key === undefined) return void this.#byId.delete(id);
    this.#byId.set(id, key);
    this.#all.put(key);
    if (largeBytesOf(key.result) > 0) this.#large.put(key);
  }
}
