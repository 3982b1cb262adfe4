/**
 * The applied index and the client sessions, as key-value pairs that an engine stores for us.
 *
 *     i<index>            kind 1 · index u64
 *     s<clientId>         kind 2 · index u64 · clientId u64 · owner blob
 *     r<clientId>.<slot>  kind 3 · index u64 · clientId u64 · sequence u64 · result blob
 *
 * Each value ends with its CRC-32C. A session's results form a ring, so a command costs one write however many sessions exist.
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
/** Some engines limit the size of a transaction. */
const transactionBytes = 1024 * 1024;

const indexKey = (index: number): string => `i${index}`;
const sessionKey = (clientId: number): string => `s${clientId}`;
const resultKey = (clientId: number, sequence: number): string => `r${clientId}.${sequence % slots}`;

// An ArrayBuffer for each small value would cost more than its encoding.
const scratch = new ByteWriter(1024);
const copier = new BlockCopier();

function encode(kind: number, integers: readonly number[], blob?: Uint8Array): Uint8Array {
  const size = 5 + 8 * integers.length + (blob === undefined ? 0 : 4 + blob.length);
  const writer = size <= scratch.capacity ? scratch : new ByteWriter(size);
  writer.reset();
  writer.u8(kind);
  for (const integer of integers) writer.u64(integer);
  if (blob !== undefined) writer.blob(blob);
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
  | { readonly type: 'intact'; readonly state: AppliedState };

interface StoredSession {
  readonly clientId: number;
  lastIndex: number;
  owner?: string;
  readonly results: SessionRecord['results'][number][];
}

export async function readMetadata(values: EngineIterable<Uint8Array>): Promise<StoredMetadata> {
  const indexes: number[] = [];
  const sessions = new Map<number, StoredSession>();
  let hasInvalidValue = false;
  for await (const value of await values) {
    if (!isIntact(value)) {
      hasInvalidValue = true;
      continue;
    }
    const reader = new ByteReader(value);
    const [kind, index] = [reader.u8(), reader.u64()];
    if (kind === kinds.index) {
      indexes.push(index);
      continue;
    }
    const clientId = reader.u64();
    const session = sessions.get(clientId) ?? { clientId, lastIndex: index, results: [] };
    sessions.set(clientId, session);
    session.lastIndex = Math.max(session.lastIndex, index);
    if (kind === kinds.session) session.owner = new TextDecoder().decode(reader.blob());
    else session.results.push({ sequence: reader.u64(), result: reader.blob() });
  }
  if (indexes.length + sessions.size === 0) return { type: hasInvalidValue ? 'foreign' : 'none' };
  const [appliedIndex, another] = indexes;
  const records = [...sessions.values()];
  if (hasInvalidValue) return corrupt('has a value with a wrong checksum');
  if (another !== undefined)
    return corrupt(
      `has two applied indexes, ${appliedIndex} and ${another}: a batch between them was lost, or its deletions were ignored`,
    );
  if (appliedIndex === undefined || records.some(({ owner }) => owner === undefined))
    return corrupt('is incomplete');
  return { type: 'intact', state: { appliedIndex, sessions: records } };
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

/** Computes the metadata of each batch. It remembers only which keys to delete. */
export class MetadataWriter {
  #appliedIndex: number;
  readonly #highestSequences = new Map<number, number>();

  constructor({ appliedIndex, sessions }: AppliedState) {
    this.#appliedIndex = appliedIndex;
    for (const { clientId, results } of sessions)
      for (const { sequence } of results) this.#used(clientId, sequence);
  }

  get appliedIndex(): number {
    return this.#appliedIndex;
  }

  /** Idempotent until the batch is `committed`. */
  changesOf(batch: ApplyBatch, results: readonly Uint8Array[]): readonly MetadataChange[] {
    const changes = new Map<string, Uint8Array | null>();
    if (this.#appliedIndex > 0) changes.set(indexKey(this.#appliedIndex), null);
    changes.set(indexKey(batch.lastIndex), encode(kinds.index, [batch.lastIndex]));
    for (const [at, { index, session }] of batch.entries.entries()) {
      if (session === null) continue;
      const { clientId, sequence } = session;
      this.#used(clientId, sequence);
      changes.set(
        resultKey(clientId, sequence),
        encode(kinds.result, [index, clientId, sequence], results[at]),
      );
    }
    for (const { clientId, lastIndex, results: placeholders } of batch.released ?? [])
      for (const { sequence, result } of placeholders)
        // Otherwise a later result has taken its slot.
        if (sequence > (this.#highestSequences.get(clientId) ?? 0) - slots)
          changes.set(
            resultKey(clientId, sequence),
            encode(kinds.result, [lastIndex, clientId, sequence], result),
          );
    for (const { type, clientId, index, owner } of batch.sessions) {
      changes.set(sessionKey(clientId), type === 'open' ? encodeSession(index, clientId, owner) : null);
      if (type === 'open') continue;
      const used = Math.min(slots, this.#highestSequences.get(clientId) ?? 0);
      for (let sequence = 1; sequence <= used; sequence++) changes.set(resultKey(clientId, sequence), null);
    }
    return [...changes];
  }

  committed({ lastIndex, sessions }: ApplyBatch): void {
    this.#appliedIndex = lastIndex;
    for (const { type, clientId } of sessions) if (type === 'close') this.#highestSequences.delete(clientId);
  }

  #used(clientId: number, sequence: number): void {
    this.#highestSequences.set(clientId, Math.max(sequence, this.#highestSequences.get(clientId) ?? 0));
  }
}
