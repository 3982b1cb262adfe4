/**
 * Decompresses as much of a gzip file as is intact, in a browser and in Node.js.
 *
 * zlib discards the output of the chunk in which it fails. So the file is then read again, with ever smaller chunks around that place,
 * until only the output of the bad byte is lost.
 */

export type GzipEnd = 'complete' | 'truncated' | 'corrupt';

/** Starts the zlib of the platform. `write` rejects for corrupt data, and `close` for truncated data, once all output is delivered. */
export type Inflate = (onOutput: (bytes: Uint8Array) => void) => {
  write(chunk: Uint8Array<ArrayBuffer>): Promise<unknown>;
  close(): Promise<unknown>;
};

/** For browsers. In Node.js, a write to this stream resolves before zlib has seen the chunk. */
export const webInflate: Inflate = (onOutput) => {
  const { readable, writable } = new DecompressionStream('gzip');
  const writer = writable.getWriter();
  // Reads without a pause, because an error also discards the output that is still queued.
  const reading = readable.pipeTo(new WritableStream({ write: onOutput }, { highWaterMark: Infinity }));
  reading.catch(() => undefined);
  return {
    write: (chunk) => writer.write(chunk),
    async close() {
      // Unlike `close()`, a write waits until the earlier output has been read.
      await succeeds(writer.write(new Uint8Array(0)));
      await succeeds(writer.close());
      await reading;
    },
  };
};

/** The chunk sizes of the passes, in bytes. */
const chunkSizes = [65_536, 256, 1] as const;
const readBytes = 2 ** 20;

const bytesOf = async (file: Blob, from: number, to: number): Promise<Uint8Array<ArrayBuffer>> =>
  new Uint8Array(await file.slice(from, to).arrayBuffer());

export async function isGzip(file: Blob): Promise<boolean> {
  const [first, second] = await bytesOf(file, 0, 2);
  return first === 0x1f && second === 0x8b;
}

/** @param onRead is called with the number of compressed bytes that have been read. */
export async function* gunzip(
  file: Blob,
  inflate: Inflate,
  onRead: (bytes: number) => void,
): AsyncGenerator<Uint8Array, GzipEnd> {
  // Concatenated gzip members are one file, but a browser fails at the start of the second.
  for (let start = 0; ;) {
    const progress: Progress = { accepted: 0, delivered: 0 };
    const onProgress = (): void => onRead(start + progress.accepted);
    for (const size of chunkSizes) {
      const end = yield* pass(file.slice(start), inflate, size, progress, onProgress);
      if (end !== 'corrupt') return end;
    }
    start += progress.accepted;
    if (progress.accepted === 0 || !(await isGzip(file.slice(start)))) return 'corrupt';
  }
}

interface Progress {
  /** The compressed bytes that are known to decompress. */
  accepted: number;
  /** The decompressed bytes that have been yielded. */
  delivered: number;
}

/** Reads from the start, and yields only what earlier passes have not. */
async function* pass(
  file: Blob,
  inflate: Inflate,
  size: number,
  progress: Progress,
  onProgress: () => void,
): AsyncGenerator<Uint8Array, GzipEnd> {
  const output: Uint8Array[] = [];
  let produced = 0;
  const stream = inflate((bytes) => {
    const known = progress.delivered - produced;
    produced += bytes.length;
    if (produced <= progress.delivered) return;
    output.push(bytes.subarray(known));
    progress.delivered = produced;
  });
  const skipped = progress.accepted;
  let isValid = true;
  for (let at = 0; at < file.size && isValid;) {
    const isKnown = at < skipped;
    const block = await bytesOf(file, at, Math.min(at + readBytes, isKnown ? skipped : file.size));
    if (block.length === 0) break;
    const chunkBytes = isKnown ? chunkSizes[0] : size;
    for (let from = 0; from < block.length && isValid; from += chunkBytes) {
      const chunk = block.subarray(from, from + chunkBytes);
      isValid = await succeeds(stream.write(chunk));
      if (isValid) at += chunk.length;
      progress.accepted = Math.max(progress.accepted, at);
      onProgress();
      yield* output.splice(0);
    }
  }
  const isComplete = await succeeds(stream.close());
  yield* output;
  if (!isValid) return 'corrupt';
  return isComplete ? 'complete' : 'truncated';
}

const succeeds = (promise: Promise<unknown>): Promise<boolean> =>
  promise.then(
    () => true,
    () => false,
  );
