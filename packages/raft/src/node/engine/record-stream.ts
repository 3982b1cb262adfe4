/**
 * An engine's snapshot as a stream of bytes. The snapshot file adds the checksum.
 *
 *     stream  magic 8 · (length u32 · record+)* · 0 u32
 *     record  fields u32 · (isText u8 · blob)*
 */
import { rules, toPromise } from '@cluster/core/support';
import { ByteReader, ByteWriter, u32At } from '../../bytes.ts';
import type { ByteSource } from '../../ports.ts';
import type { EngineIterable, SnapshotRecord } from './storage-engine.ts';

const magic = Buffer.from('CLRFREC1');
const frameBytes = 256 * 1024;

/** The first chunk follows the first record, so an engine's lazy generator has opened its view by then. */
export async function* encodeRecords(
  records: EngineIterable<SnapshotRecord>,
  onRecord?: () => void,
): AsyncGenerator<Uint8Array, void> {
  const writer = new ByteWriter();
  const takeFrame = (): Uint8Array => {
    writer.patchU32(0, writer.length - 4);
    const frame = writer.take();
    writer.reset();
    writer.skip(4);
    return frame;
  };
  writer.skip(4);
  let isEmpty = true;
  for await (const record of await records) {
    onRecord?.();
    writeRecord(writer, record);
    if (isEmpty) yield new Uint8Array(magic);
    isEmpty = false;
    if (writer.length >= frameBytes) yield takeFrame();
  }
  if (isEmpty) yield new Uint8Array(magic);
  if (writer.length > 4) yield takeFrame();
  yield takeFrame();
}

function writeRecord(writer: ByteWriter, record: unknown): void {
  if (!Array.isArray(record)) throw new TypeError('each record must be an array, such as [key, value]');
  writer.u32(record.length);
  for (const field of record) {
    const isText = typeof field === 'string';
    if (!(isText ? field.isWellFormed() : rules.bytes.accepts(field)))
      throw new TypeError('each field of a record must be a Uint8Array, or a string without lone surrogates');
    writer.u8(Number(isText));
    writer.blob(isText ? Buffer.from(field) : (field as Uint8Array));
  }
}

export class RecordReader {
  readonly #source: ByteSource;
  readonly #text = new TextDecoder('utf-8', { ignoreBOM: true });
  #unread: Uint8Array = new Uint8Array(0);

  private constructor(source: ByteSource) {
    this.#source = source;
  }

  /** @throws if another kind of state machine has taken the snapshot. */
  static async open(source: ByteSource): Promise<RecordReader> {
    const reader = new RecordReader(source);
    if (!magic.equals(await reader.#read(magic.length))) throw notRecords();
    return reader;
  }

  /** The records of the next frame; null once the source has ended without an error. */
  async next(): Promise<readonly SnapshotRecord[] | null> {
    const length = u32At(await this.#read(4), 0);
    if (length === 0) {
      if (await this.#hasMore()) throw notRecords();
      return null;
    }
    const frame = new ByteReader(await this.#read(length), true);
    const records: SnapshotRecord[] = [];
    while (frame.remaining > 0) {
      const fields: (string | Uint8Array)[] = [];
      for (let left = frame.u32(); left > 0 && !frame.failed; left--)
        fields.push(frame.flag() ? this.#text.decode(frame.blob()) : frame.blob().slice());
      if (frame.failed) throw notRecords();
      records.push(fields);
    }
    return records;
  }

  async #read(length: number): Promise<Uint8Array> {
    const bytes = new Uint8Array(length);
    for (let filled = 0; filled < length;) {
      if (!(await this.#hasMore())) throw notRecords();
      const part = this.#unread.subarray(0, length - filled);
      bytes.set(part, filled);
      filled += part.length;
      this.#unread = this.#unread.subarray(part.length);
    }
    return bytes;
  }

  async #hasMore(): Promise<boolean> {
    while (this.#unread.length === 0) {
      const chunk = await toPromise<Uint8Array | null>((done) => this.#source.next(done));
      if (chunk === null) return false;
      this.#unread = chunk;
    }
    return true;
  }
}

const notRecords = (): Error => new Error('the snapshot was not taken from a storage engine');
