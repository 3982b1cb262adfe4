/**
 * The applied index and the client sessions, as key-value pairs that an engine stores for us.
 *
 *     i<index>            kind 1 · index u64
 *     s<clientId>         kind 2 · index u64 · clientId u64 · owner blob
 *     r<clientId>.<slot>  kind 3 · index u64 · clientId u64 · (sequence u64 · result blob)+
 *
 * Each value ends with its CRC-32C. A session's results form a ring, so a command costs at most one write however many sessions exist.
 *
 * The small results of one session and batch may be packed into one record. Its first result has the highest sequence, and gives it its
 * slot, so the record is overwritten only after all of them have left the deduplication window. 0.10 reads only that first result, and
 * rebuilds the other sequences from the Raft log, without their results.
 *
 * Each batch deletes the index key of its predecessor. A power failure may keep an unsynced batch and lose an earlier one, for example
 * just after LevelDB has switched log files. Two index keys then remain, and reveal the gap.
 */
import { createHash } from 'node:crypto';
import { BlockCopier } from '@cluster/core/support';
import { ByteReader, ByteWriter, u32At } from '../../bytes.ts';
import type { SessionRecord } from '../../core/types.ts';
import { crc32c } from '../../crc32c.ts';
import type { ApplyBatch } from '../../ports.ts';
import type { AppliedState } from '../../snapshots/executor.ts';
import type { EngineIterable, MetadataChange } from './storage-engine.ts';

const kinds = { index: 1, session: 2, result: 3 } as const;
/** What `StateMachine.restore` has to report. With a higher `sessionResultsMax`, the replica rebuilds the rest from its log. */
const slots = 256;
/** A packed result is never released, so it must not be much larger than a placeholder. */
const packedBytesMax = 64;
/** Some engines limit the size of a transaction. */
const transactionBytes = 1024 * 1024;

const indexKey = (index: number): string => `i${index}`;
const sessionKey = (clientId: number): string => `s${clientId}`;
const resultKey = (clientId: number, sequence: number): string => `r${clientId}.${sequence % slots}`;

type Result = SessionRecord['results'][number];

/** A stored record of results. */
export interface ResultRecord {
  readonly clientId: number;
  /** The highest in it. */
  readonly sequence: number;
  readonly isPacked: boolean;
}

// An ArrayBuffer for each small value would cost more than its encoding.
const scratch = new ByteWriter(1024);
const copier = new BlockCopier();

function encode(
  kind: number,
  integers: readonly number[],
  blob?: Uint8Array,
  packed: readonly Result[] = [],
): Uint8Array {
  let size = 5 + 8 * integers.length + (blob === undefined ? 0 : 4 + blob.length);
  for (const { result } of packed) size += 12 + result.length;
  const writer = size <= scratch.capacity ? scratch : new ByteWriter(size);
  writer.reset();
  writer.u8(kind);
  for (const integer of integers) writer.u64(integer);
  if (blob !== undefined) writer.blob(blob);
  for (const { sequence, result } of packed) {
    writer.u64(sequence);
    writer.blob(result);
  }
  writer.u32(crc32c(writer.view()));
  return writer === scratch ? copier.copy(writer.view()) : writer.view();
}

const encodeSession = (index: number, clientId: number, owner = ''): Uint8Array =>
  encode(kinds.session, [index, clientId], new TextEncoder().encode(owner));

const isIntact = (value: Uint8Array): boolean =>
  ArrayBuffer.isView(value) &&
  value.length > 4 &&
  u32At(value, value.length - 4) === crc32c(value.subarray(0, value.length - 4));

/** `foreign`: there are values, but none is ours. */
export type StoredMetadata =
  | { readonly type: 'none' | 'foreign' }
  | { readonly type: 'corrupt'; readonly reason: string }
  | { readonly type: 'intact'; readonly state: AppliedState; readonly records: readonly ResultRecord[] };

interface StoredSession {
  readonly clientId: number;
  lastIndex: number;
  owner?: string;
  readonly results: Result[];
}

export async function readMetadata(values: EngineIterable<Uint8Array>): Promise<StoredMetadata> {
  const indexes: number[] = [];
  const sessions = new Map<number, StoredSession>();
  const records: ResultRecord[] = [];
  let hasInvalidValue = false;
  for await (const value of await values) {
    if (!isIntact(value)) {
      hasInvalidValue = true;
      continue;
    }
    const reader = new ByteReader(value.subarray(0, -4));
    const [kind, index] = [reader.u8(), reader.u64()];
    if (kind === kinds.index) {
      indexes.push(index);
      continue;
    }
    const clientId = reader.u64();
    const session = sessions.get(clientId) ?? { clientId, lastIndex: index, results: [] };
    sessions.set(clientId, session);
    session.lastIndex = Math.max(session.lastIndex, index);
    if (kind === kinds.session) {
      session.owner = new TextDecoder().decode(reader.blob());
      continue;
    }
    const sequence = reader.u64();
    session.results.push({ sequence, result: reader.blob() });
    records.push({ clientId, sequence, isPacked: reader.remaining > 0 });
    while (reader.remaining > 0 && !reader.failed)
      session.results.push({ sequence: reader.u64(), result: reader.blob() });
  }
  if (indexes.length + sessions.size === 0) return { type: hasInvalidValue ? 'foreign' : 'none' };
  const [appliedIndex, another] = indexes;
  const all = [...sessions.values()];
  if (hasInvalidValue) return corrupt('has a value with a wrong checksum');
  if (another !== undefined)
    return corrupt(
      `has two applied indexes, ${appliedIndex} and ${another}: a batch between them was lost, or its deletions were ignored`,
    );
  if (appliedIndex === undefined || all.some(({ owner }) => owner === undefined))
    return corrupt('is incomplete');
  return { type: 'intact', state: { appliedIndex, sessions: all }, records };
}

/** A hash of the values that does not depend on their order. */
export async function fingerprintOf(values: EngineIterable<Uint8Array>): Promise<string> {
  const hashes: string[] = [];
  for await (const value of await values)
    hashes.push(
      createHash('sha256')
        .update(ArrayBuffer.isView(value) ? value : '')
        .digest('base64'),
    );
  return createHash('sha256').update(hashes.toSorted().join()).digest('hex');
}

const corrupt = (problem: string): StoredMetadata => ({
  type: 'corrupt',
  reason: `the metadata of the storage engine ${problem}`,
});

function* metadataOfSession({
  clientId,
  lastIndex,
  owner,
  results,
}: SessionRecord): Generator<[string, Uint8Array]> {
  yield [sessionKey(clientId), encodeSession(lastIndex, clientId, owner)];
  for (const { sequence, result } of results.toSorted((a, b) => a.sequence - b.sequence))
    yield [resultKey(clientId, sequence), encode(kinds.result, [lastIndex, clientId, sequence], result)];
}

/** The metadata of a whole state, in transactions of bounded size. */
export function* metadataOf({ appliedIndex, sessions }: AppliedState): Generator<readonly MetadataChange[]> {
  let changes = new Map<string, Uint8Array>();
  let bytes = 0;
  for (const session of sessions)
    for (const [key, value] of metadataOfSession(session)) {
      changes.set(key, value);
      bytes += value.length;
      if (changes.size < slots && bytes < transactionBytes) continue;
      yield [...changes];
      [changes, bytes] = [new Map(), 0];
    }
  yield [...changes.set(indexKey(appliedIndex), encode(kinds.index, [appliedIndex]))];
}

/** The records that `metadataOf` writes. */
const recordsOf = ({ sessions }: AppliedState): readonly ResultRecord[] =>
  sessions.flatMap(({ clientId, results }) =>
    results.map(({ sequence }) => ({ clientId, sequence, isPacked: false })),
  );

/** The small results of one session in a batch. */
interface Pack {
  index: number;
  highest: Result;
  readonly others: Result[];
}

/** Computes the metadata of each batch. It remembers only which keys to delete. */
export class MetadataWriter {
  #appliedIndex: number;
  /** By client ID and slot, oldest first. */
  readonly #rings = new Map<number, Map<number, ResultRecord>>();
  /** What the batch in flight writes, by key, and what it deletes. */
  #written = new Map<string, ResultRecord>();
  #expired: ResultRecord[] = [];

  constructor(state: AppliedState, records = recordsOf(state)) {
    this.#appliedIndex = state.appliedIndex;
    for (const record of records.toSorted((a, b) => a.sequence - b.sequence)) this.#add(record);
  }

  get appliedIndex(): number {
    return this.#appliedIndex;
  }

  /** Idempotent until the batch is `committed`. */
  changesOf(batch: ApplyBatch, results: readonly Uint8Array[], packs: boolean): readonly MetadataChange[] {
    const changes = new Map<string, Uint8Array | null>();
    const written = (this.#written = new Map<string, ResultRecord>());
    const highest = new Map<number, number>();
    const put = (index: number, clientId: number, { sequence, result }: Result, others?: Result[]): void => {
      const key = resultKey(clientId, sequence);
      const occupant = written.get(key) ?? this.#rings.get(clientId)?.get(sequence % slots);
      if ((occupant?.sequence ?? 0) > sequence) return;
      changes.set(key, encode(kinds.result, [index, clientId, sequence], result, others));
      written.set(key, { clientId, sequence, isPacked: others !== undefined && others.length > 0 });
      highest.set(clientId, Math.max(sequence, highest.get(clientId) ?? 0));
    };
    if (this.#appliedIndex > 0) changes.set(indexKey(this.#appliedIndex), null);
    changes.set(indexKey(batch.lastIndex), encode(kinds.index, [batch.lastIndex]));
    const packed = new Map<number, Pack>();
    batch.entries.forEach(({ index, session }, at) => {
      if (session === null) return;
      const one = { sequence: session.sequence, result: results[at] as Uint8Array };
      if (packs && one.result.length <= packedBytesMax) addToPack(packed, session.clientId, index, one);
      else put(index, session.clientId, one);
    });
    for (const [clientId, pack] of packed) {
      const kept = pack.others.filter(({ sequence }) => sequence > pack.highest.sequence - slots);
      put(pack.index, clientId, pack.highest, kept);
    }
    this.#expired = [];
    for (const [clientId, sequence] of highest)
      for (const record of this.#rings.get(clientId)?.values() ?? []) {
        if (record.sequence > sequence - slots) break;
        this.#expired.push(record);
        const key = resultKey(clientId, record.sequence);
        if (!changes.has(key)) changes.set(key, null);
      }
    for (const { clientId, lastIndex, results: placeholders } of batch.released ?? [])
      for (const { sequence, result } of placeholders) {
        const key = resultKey(clientId, sequence);
        const stored = changes.get(key) === null ? undefined : this.#rings.get(clientId);
        const record = written.get(key) ?? stored?.get(sequence % slots);
        if (record?.sequence === sequence && !record.isPacked)
          changes.set(key, encode(kinds.result, [lastIndex, clientId, sequence], result));
      }
    for (const { type, clientId, index, owner } of batch.sessions) {
      changes.set(sessionKey(clientId), type === 'open' ? encodeSession(index, clientId, owner) : null);
      if (type === 'open') continue;
      for (const record of [...(this.#rings.get(clientId)?.values() ?? []), ...written.values()])
        if (record.clientId === clientId) changes.set(resultKey(clientId, record.sequence), null);
    }
    return [...changes];
  }

  committed({ lastIndex, sessions }: ApplyBatch): void {
    this.#appliedIndex = lastIndex;
    for (const { clientId, sequence } of this.#expired) this.#rings.get(clientId)?.delete(sequence % slots);
    for (const record of this.#written.values()) this.#add(record);
    for (const { type, clientId } of sessions) if (type === 'close') this.#rings.delete(clientId);
  }

  #add(record: ResultRecord): void {
    const ring = this.#rings.getOrInsertComputed(record.clientId, () => new Map());
    ring.delete(record.sequence % slots);
    ring.set(record.sequence % slots, record);
  }
}

function addToPack(packs: Map<number, Pack>, clientId: number, index: number, one: Result): void {
  const pack = packs.get(clientId);
  if (pack === undefined) return void packs.set(clientId, { index, highest: one, others: [] });
  pack.index = index;
  const isHighest = one.sequence > pack.highest.sequence;
  pack.others.push(isHighest ? pack.highest : one);
  if (isHighest) pack.highest = one;
}
