/**
 * The history of a watched engine. It is kept in memory, and the engine stores it among its metadata, in the transaction of each batch.
 *
 *     w            tag · 0 · settings as JSON
 *     w<sequence>  tag · 1 · (sequence f64 · hash f64 · offset f64 · length u32 · body)+
 *
 * Each value ends with its CRC-32. The transactions of a batch share one chunk, so replicas may trim at different points.
 */
import { crc32 } from 'node:zlib';
import type { MetadataChange } from '@cluster/raft/node';
import {
  type HistoryMark,
  historyOrigin,
  type HistoryView,
  nextMark,
  toggledTables,
  type WatchSettings,
} from '@cluster/transactions/thread';
import { decodeChanges, encodeResets } from './engine-changes.ts';

const tag = 0x77;
const kinds = { settings: 0, chunk: 1 } as const;
const entryHeadBytes = 28;
const settingsKey = 'w';
const unwatched: WatchSettings = { tables: [], historyBytes: 0 };
/** Some engines limit the size of a transaction. */
const trimmedMax = 256;

type Entry = HistoryMark & { readonly body: Uint8Array };

interface Chunk {
  readonly value: Buffer;
  readonly last: HistoryMark;
}

const keyOf = ({ last }: Chunk): string => `w${last.sequence}`;

function seal(kind: number, length: number, fill: (value: Buffer) => void): Buffer {
  const value = Buffer.alloc(length + 6);
  value.set([tag, kind]);
  fill(value);
  value.writeUInt32BE(crc32(value.subarray(0, -4)), length + 2);
  return value;
}

/** A corrupt value counts as other metadata, whose check then reports it. */
export const isHistoryValue = (value: unknown): value is Uint8Array =>
  value instanceof Uint8Array &&
  value[0] === tag &&
  value.length > 6 &&
  Buffer.from(value.subarray(-4)).readUInt32BE() === crc32(value.subarray(0, -4));

function encodeSettings(settings: WatchSettings): Buffer {
  const json = Buffer.from(JSON.stringify(settings));
  return seal(kinds.settings, json.length, (value) => value.set(json, 2));
}

function encodeChunk(entries: readonly Entry[]): Buffer {
  const length = entries.reduce((sum, { body }) => sum + entryHeadBytes + body.length, 0);
  return seal(kinds.chunk, length, (value) => {
    let at = 2;
    for (const { sequence, hash, offset, body } of entries) {
      for (const number of [sequence, hash, offset]) at = value.writeDoubleBE(number, at);
      at = value.writeUInt32BE(body.length, at);
      value.set(body, at);
      at += body.length;
    }
  });
}

function* entriesOf(value: Buffer): Generator<Entry> {
  for (let at = 2; at < value.length - 4;) {
    const start = at + entryHeadBytes;
    const end = start + value.readUInt32BE(at + 24);
    const [sequence, hash, offset] = [
      value.readDoubleBE(at),
      value.readDoubleBE(at + 8),
      value.readDoubleBE(at + 16),
    ];
    yield { sequence, hash, offset, body: value.subarray(start, end) };
    at = end;
  }
}

const markOf = ({ sequence, hash, offset }: HistoryMark): HistoryMark => ({ sequence, hash, offset });

export class EngineHistory implements HistoryView {
  settings = unwatched;
  /** Oldest first. */
  readonly chunks: Chunk[] = [];

  /** @param values that {@link isHistoryValue} accepts, in any order. */
  constructor(values: readonly Uint8Array[] = []) {
    for (const value of values.map((bytes) => Buffer.from(bytes)))
      if (value[1] === kinds.settings)
        this.settings = JSON.parse(value.subarray(2, -4).toString()) as WatchSettings;
      else this.chunks.push({ value, last: markOf([...entriesOf(value)].at(-1) as Entry) });
    this.chunks.sort((a, b) => a.last.sequence - b.last.sequence);
  }

  get tables(): readonly string[] {
    return this.settings.tables;
  }

  /** Everything that is stored. */
  get metadata(): readonly (readonly [key: string, value: Uint8Array])[] {
    if (this.tables.length === 0) return [];
    const chunks = this.chunks.map((chunk) => [keyOf(chunk), chunk.value] as const);
    return [[settingsKey, encodeSettings(this.settings)], ...chunks];
  }

  head(): HistoryMark {
    return (this.chunks.at(-1) as Chunk).last;
  }

  markAt(sequence: number): HistoryMark | undefined {
    const [first] = this.#from(sequence);
    return first?.sequence === sequence ? first : undefined;
  }

  *after(sequence: number): ReturnType<HistoryView['after']> {
    for (const entry of this.#from(sequence + 1))
      yield { ...entry, changes: () => decodeChanges(entry.body) };
  }

  *#from(sequence: number): Generator<Entry> {
    const { chunks } = this;
    let [low, high] = [0, chunks.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((chunks[middle] as Chunk).last.sequence < sequence) low = middle + 1;
      else high = middle;
    }
    for (; low < chunks.length; low++)
      for (const entry of entriesOf((chunks[low] as Chunk).value))
        if (entry.sequence >= sequence) yield entry;
  }
}

/** What one batch changes in a history. The history has it only after {@link HistoryUpdate.commit}, since the engine may retry or fail. */
export class HistoryUpdate {
  settings: WatchSettings;
  readonly #history: EngineHistory;
  #head: HistoryMark | undefined;
  #entries: Entry[] = [];
  #chunk: Chunk | null = null;
  /** How many of the oldest chunks are deleted. */
  #deleted = 0;

  constructor(history: EngineHistory) {
    this.#history = history;
    this.settings = history.settings;
    this.#head = history.chunks.at(-1)?.last;
  }

  enable(settings: WatchSettings, seed: string): void {
    const resets = toggledTables(this.settings.tables, settings.tables);
    if (this.settings.tables.length === 0) this.#head = historyOrigin(seed);
    this.settings = settings;
    if (settings.tables.length === 0) {
      this.#entries = [];
      this.#deleted = this.#history.chunks.length;
    } else if (resets.length > 0) this.append(encodeResets(resets));
  }

  append(body: Uint8Array): void {
    const mark = (this.#head = nextMark(this.#head as HistoryMark, body));
    this.#entries.push({ sequence: mark.sequence, hash: mark.hash, offset: mark.offset, body });
  }

  /** Ends the update. @returns what the engine must store. */
  finish(): readonly MetadataChange[] {
    const { settings } = this;
    const { chunks } = this.#history;
    const changes = new Map<string, Uint8Array | null>();
    if (this.#entries.length > 0) {
      const last = this.#head as HistoryMark;
      this.#chunk = { value: encodeChunk(this.#entries), last };
      const isExpired = (chunk?: Chunk): boolean =>
        (chunk?.last.offset ?? Infinity) <= last.offset - settings.historyBytes;
      while (this.#deleted < trimmedMax && isExpired(chunks[this.#deleted])) this.#deleted++;
    }
    for (const chunk of chunks.slice(0, this.#deleted)) changes.set(keyOf(chunk), null);
    if (this.#chunk !== null) changes.set(keyOf(this.#chunk), this.#chunk.value);
    if (settings !== this.#history.settings)
      changes.set(settingsKey, settings.tables.length === 0 ? null : encodeSettings(settings));
    return [...changes];
  }

  commit(): void {
    const history = this.#history;
    history.settings = this.settings;
    if (this.#deleted > 0) history.chunks.splice(0, this.#deleted);
    if (this.#chunk !== null) history.chunks.push(this.#chunk);
  }
}
