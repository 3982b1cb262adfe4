/**
 * One member's map, as held by that member or by another. Each change returns a new map, but `write()` also mutates the
 * entries of the map that it was given.
 *
 * It contains everything that the owner had written up to its version. A deleted key stays as a tombstone for a while. `collectedTo`
 * is the last write whose tombstone has been removed. A member that is behind that write can no longer learn of these deletions one
 * by one, so it gets the whole map. Deleted keys therefore do not come back, however long a member was down.
 */
import { compareGenerations, type Generation, noVersion, type Version } from './version.ts';
import type { MapDelta, WrittenEntry } from './messages.ts';

export interface Entry {
  /** Null: deleted. */
  readonly value: Uint8Array | null;
  /** Number of the write that set this value. */
  readonly counter: number;
  /** When this member learned of the write. */
  readonly sinceMs: number;
}

export interface OwnerMap {
  readonly version: Version;
  readonly collectedTo: number;
  readonly entries: ReadonlyMap<string, Entry>;
  readonly tombstones: number;
  readonly bytes: number;
}

export interface KeyChange {
  readonly key: string;
  /** Null: the key is gone. */
  readonly value: Uint8Array | null;
}

export const emptyMap: OwnerMap = {
  version: noVersion,
  collectedTo: 0,
  entries: new Map(),
  tombstones: 0,
  bytes: 0,
};

// Bytes of an entry besides its key and value, in memory and on the wire.
const entryOverheadBytes = 32;
const encoder = new TextEncoder();

export const textBytes = (text: string): number => encoder.encode(text).length;

const entryBytes = (key: string, { value }: Pick<Entry, 'value'>): number =>
  textBytes(key) + (value?.length ?? 0) + entryOverheadBytes;

export function mapOf(version: Version, collectedTo: number, entries: ReadonlyMap<string, Entry>): OwnerMap {
  let [tombstones, bytes] = [0, 0];
  for (const [key, entry] of entries) {
    if (entry.value === null) tombstones++;
    bytes += entryBytes(key, entry);
  }
  return { version, collectedTo, entries, tombstones, bytes };
}

/** Size of a map after one more write, in bytes. */
export function bytesWith(map: OwnerMap, key: string, value: Uint8Array | null): number {
  const known = map.entries.get(key);
  return map.bytes - (known === undefined ? 0 : entryBytes(key, known)) + entryBytes(key, { value });
}

/**
 * The map after one more write of its owner. The given map must not be used any more, because the new one takes over its entries: copying a
 * map of a thousand keys for each of a thousand writes would copy a million entries.
 * @param value null: deletes.
 */
export function write(map: OwnerMap, key: string, value: Uint8Array | null, nowMs: number): OwnerMap {
  const { version, collectedTo } = map;
  const bytes = bytesWith(map, key, value);
  const counter = version.counter + 1;
  const wasDeleted = map.entries.get(key)?.value === null;
  // All owners share the entries of the empty map, so they must not be changed.
  const entries = map.entries.size === 0 ? new Map<string, Entry>() : (map.entries as Map<string, Entry>);
  entries.set(key, { value, counter, sinceMs: nowMs });
  const tombstones = map.tombstones + Number(value === null) - Number(wasDeleted);
  return { version: { ...version, counter }, collectedTo, entries, tombstones, bytes };
}

/** The same content, with the version of another generation. */
export const withGeneration = (map: OwnerMap, { epoch, boot }: Generation): OwnerMap => ({
  ...map,
  version: { epoch, boot, counter: map.version.counter },
});

/** The writes that are missing at a member with the version `known`; null when none are. */
export function deltaSince(owner: string, map: OwnerMap, known: Version): MapDelta | null {
  const { epoch, boot, counter } = map.version;
  const isSameGeneration = compareGenerations(known, map.version) === 0;
  const from = isSameGeneration ? known.counter : 0;
  if (compareGenerations(known, map.version) > 0 || from >= counter) return null;
  const whole = from < map.collectedTo;
  const entries: WrittenEntry[] = [];
  for (const [key, { value, counter: written }] of map.entries)
    if (written > (whole ? 0 : from)) entries.push({ key, value, counter: written });
  entries.sort((a, b) => a.counter - b.counter);
  return { owner, epoch, boot, from, upTo: counter, collectedTo: map.collectedTo, whole, entries };
}

/** The map after a delta. @returns the same map when the delta has nothing new, or begins after the version known here. */
export function merge(map: OwnerMap, delta: MapDelta, nowMs: number): OwnerMap {
  const order = compareGenerations(delta, map.version);
  if (order < 0) return map;
  const base = order > 0 ? emptyMap : map;
  const { counter } = base.version;
  if (delta.upTo <= counter || (!delta.whole && delta.from > counter)) return map;
  const entries = new Map(delta.whole ? [] : base.entries);
  for (const { key, value, counter: written } of delta.entries) {
    const known = base.entries.get(key);
    // A known entry stays, because the age of a tombstone counts from when this member first learned of it.
    if (known !== undefined && known.counter >= written) entries.set(key, known);
    else entries.set(key, { value, counter: written, sinceMs: nowMs });
  }
  const { epoch, boot, upTo } = delta;
  const collectedTo = Math.max(base.collectedTo, delta.collectedTo);
  return mapOf({ epoch, boot, counter: upTo }, collectedTo, entries);
}

/** Removes the tombstones that were known before `beforeMs`. @returns the same map when there are none. */
export function collect(map: OwnerMap, beforeMs: number): OwnerMap {
  if (map.tombstones === 0) return map;
  let { collectedTo } = map;
  const entries = new Map(map.entries);
  for (const [key, { value, counter, sinceMs }] of map.entries) {
    if (value !== null || sinceMs > beforeMs) continue;
    entries.delete(key);
    collectedTo = Math.max(collectedTo, counter);
  }
  return entries.size === map.entries.size ? map : mapOf(map.version, collectedTo, entries);
}

/** The changes between two states of a map that its readers see. */
export function changes(before: OwnerMap, after: OwnerMap): readonly KeyChange[] {
  const list: KeyChange[] = [];
  for (const [key, entry] of after.entries) {
    const known = before.entries.get(key);
    const isSeen = entry.value !== null || (known !== undefined && known.value !== null);
    if (isSeen && known !== entry) list.push({ key, value: entry.value });
  }
  for (const [key, { value }] of before.entries)
    if (value !== null && !after.entries.has(key)) list.push({ key, value: null });
  return list;
}
