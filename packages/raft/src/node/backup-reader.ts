/** Reads a backup from a file or a stream, once and from start to end. */
import { createReadStream } from 'node:fs';
import { ClusterError } from '@cluster/core';
import { calls } from '../arguments.ts';
import { backupDamaged } from '../backup/errors.ts';
import {
  type BackupHead,
  decodeBackupHead,
  headLength,
  pieceBytesMax,
  preambleBytes,
} from '../backup/format.ts';
import { ByteReader } from '../bytes.ts';
import { crc32c } from '../crc32c.ts';
import { endsHead } from '../snapshots/format.ts';

/** The path of a backup file, or its bytes. */
export type BackupInput = string | AsyncIterable<Uint8Array>;

/** Options of `restoreBackup` and `verifyBackup`. */
export interface BackupReadOptions {
  /** Called if the backup has several Raft logs that were not captured at one consistent cut, or omits a retired shard. */
  readonly onWarning?: ((message: string) => void) | undefined;
}

const notOneCut =
  'The shards in this backup were captured at different moments, because it is stale or from a release before 0.4. A transaction may be in only some of its shards, or in doubt.';

/** One Raft log in a backup. */
export interface BackupLog {
  readonly groupId: number;
  /** The backup holds everything that was applied up to this index. */
  readonly index: number;
  /** The node that took the backup. */
  readonly nodeId: string;
  /** When it was taken, in ISO 8601; null if the backup does not say. */
  readonly time: string | null;
}

/**
 * Checks that a backup is complete and that its checksums match. It writes nothing.
 * @throws ClusterError `RAFT_BACKUP_DAMAGED`
 */
export function verifyBackup(file: BackupInput): Promise<readonly BackupLog[]>;
/** The same, with options. It is a separate form, so that `files.map(verifyBackup)` compiles. */
export function verifyBackup(file: BackupInput, options?: BackupReadOptions): Promise<readonly BackupLog[]>;
export async function verifyBackup(
  file: BackupInput,
  { onWarning }: BackupReadOptions = {},
): Promise<readonly BackupLog[]> {
  calls.check('verifyBackup', { file });
  const reader = new BackupReader(file, onWarning);
  const logs: BackupLog[] = [];
  for await (const { groupId, index, isSeed, nodeId, timeMs } of reader.logs()) {
    const pieces = reader.pieces();
    while ((await pieces.next()).done !== true);
    if (isSeed === true) continue;
    logs.push({ groupId, index, nodeId, time: timeMs === undefined ? null : new Date(timeMs).toISOString() });
  }
  return logs;
}

/**
 * Streams the state machine's snapshot of one Raft group in a backup. The bytes are valid only if the iteration ends
 * without an error. There are none if the group has no snapshot.
 * @throws ClusterError `RAFT_BACKUP_DAMAGED`
 */
export async function* snapshotInBackup(file: BackupInput, groupId = 0): AsyncGenerator<Uint8Array> {
  calls.check('snapshotInBackup', { file });
  const reader = new BackupReader(file);
  for await (const head of reader.logs()) {
    const isWanted = head.groupId === groupId && head.snapshot !== null;
    // The first chunks are the parts of Raft's snapshot header, and the last one is its trailer.
    let [isImage, previous]: [boolean, Uint8Array | null] = [false, null];
    for await (const piece of reader.pieces()) {
      if (isWanted && previous !== null) yield previous;
      if (isImage) previous = piece;
      else isImage = endsHead(piece);
    }
  }
}

export class BackupReader {
  readonly #name: string;
  readonly #chunks: AsyncGenerator<Uint8Array>;
  #unread: Uint8Array = new Uint8Array(0);
  #offset = 0;
  #crc = 0;
  #pieceBytesMax = pieceBytesMax;

  readonly #onWarning: BackupReadOptions['onWarning'];

  constructor(input: BackupInput, onWarning?: BackupReadOptions['onWarning']) {
    this.#onWarning = onWarning;
    this.#name = typeof input === 'string' ? input : 'The input';
    this.#chunks = this.#chunksOf(input);
  }

  damaged(problem: string): ClusterError {
    return backupDamaged(this.#name, problem);
  }

  /** The header of each log. Read all its {@link BackupReader.pieces} before the next. */
  async *logs(): AsyncGenerator<BackupHead> {
    try {
      let [count, seeds, expected, isOneCut] = [0, 0, 0, true];
      for (; await this.#hasMore(); count++) {
        const head = await this.#head();
        expected = Math.max(expected, head.logs ?? 0);
        isOneCut &&= head.isOneCut === true;
        if (head.isSeed === true) seeds++;
        if (typeof head.warning === 'string') this.#onWarning?.(head.warning);
        yield head;
      }
      if (count === 0) throw this.damaged('it is empty');
      if (count < expected)
        throw this.damaged(`it is truncated after ${count - seeds} of ${expected - seeds} Raft logs`);
      if (count - seeds > 1 && !isOneCut) this.#onWarning?.(notOneCut);
    } finally {
      await this.#chunks.return(undefined);
    }
  }

  /** The chunks of the current log. Its checksum is verified after the last one. */
  async *pieces(): AsyncGenerator<Uint8Array> {
    for (;;) {
      const length = new ByteReader(await this.#take(4)).u32();
      if (length > this.#pieceBytesMax)
        throw this.damaged(`the length before offset ${this.#offset} is invalid`);
      if (length === 0) break;
      yield await this.#take(length);
    }
    const crc = this.#crc;
    if (new ByteReader(await this.#take(4)).u32() !== crc) throw this.damaged('its checksum is wrong');
  }

  async *#chunksOf(input: BackupInput): AsyncGenerator<Uint8Array> {
    try {
      yield* typeof input === 'string' ? createReadStream(input, { highWaterMark: 1024 * 1024 }) : input;
    } catch (error) {
      throw ClusterError.is(error) ? error : this.damaged((error as Error).message);
    }
  }

  async #head(): Promise<BackupHead> {
    this.#crc = 0;
    const length = headLength(await this.#take(preambleBytes));
    if (length === null)
      throw this.damaged(`no supported backup header was found before offset ${this.#offset}`);
    const head = decodeBackupHead(await this.#take(length));
    if (head === null) throw this.damaged('its header is invalid');
    this.#pieceBytesMax = Math.max(pieceBytesMax, head.snapshot?.bytes ?? 0);
    return head;
  }

  async #hasMore(): Promise<boolean> {
    while (this.#unread.length === 0) {
      const { done, value } = await this.#chunks.next();
      if (done === true) return false;
      if (!(value instanceof Uint8Array)) throw this.damaged('the stream does not consist of bytes');
      this.#unread = value;
    }
    return true;
  }

  async #take(length: number): Promise<Uint8Array> {
    const bytes = new Uint8Array(length);
    for (let filled = 0; filled < length;) {
      if (!(await this.#hasMore())) throw this.damaged('it is truncated');
      const part = this.#unread.subarray(0, length - filled);
      bytes.set(part, filled);
      filled += part.length;
      this.#unread = this.#unread.subarray(part.length);
    }
    this.#offset += length;
    this.#crc = crc32c(bytes, this.#crc);
    return bytes;
  }
}
