/**
 * Reads trace files for the page and for both commands. It keeps every complete record of a truncated or corrupt file, and says what is
 * missing.
 */
import { ClusterError, type TraceEvent, type TraceHeader } from '@cluster/core';
import { decodeTraceRecord, decodeTraceStart, describeError } from '@cluster/core/support';
import { gunzip, type GzipEnd, type Inflate, isGzip, webInflate } from './gunzip.ts';

/** No record of a trace is nearly as long. */
const lineLengthMax = 64 * 2 ** 20;
/** A Blob in memory arrives as one chunk, whose text and records would all be in memory together. */
const chunkBytesMax = 2 ** 18;
const headerStart = '{"kind":"header"';
const notATrace = 'its first line is not a valid trace header';

/** The error for a file that the lab cannot open. @param why without a full stop. */
export const traceRefused = (name: string, why: string): ClusterError =>
  new ClusterError({
    code: 'LAB_TRACE_REFUSED',
    fault: 'caller',
    message: `Cannot open ${name}: ${why}.`,
    advice: 'Pass .cltrace files, or the directory that `cluster trace` has written.',
  });

/** The encoding of a text that begins with these bytes. PowerShell writes UTF-16 with `>`. */
export function encodingOf([first, second]: Uint8Array): 'utf-8' | 'utf-16le' | 'utf-16be' {
  if (first === 0xff || (first !== 0 && second === 0)) return 'utf-16le';
  return first === 0xfe || (first === 0 && second !== 0) ? 'utf-16be' : 'utf-8';
}

/** Reads one file. */
export class TraceReader {
  /** Null until the first line has been read. */
  header: TraceHeader | null = null;
  /** How many bytes of the file have been read. */
  bytes = 0;
  readonly #name: string;
  readonly #refuse: typeof traceRefused;
  readonly #inflate: Inflate;
  #end: GzipEnd = 'complete';
  /** The beginning of a line whose end has not come yet. */
  #rest = '';
  #lines = 0;
  #steps = 0;
  #skipped = 0;
  #firstSkipped = { line: 0, why: '' };

  constructor(name: string, inflate: Inflate = webInflate, refuse: typeof traceRefused = traceRefused) {
    this.#name = name;
    this.#inflate = inflate;
    this.#refuse = refuse;
  }

  /** The text of a file, plain or gzipped, in chunks. @throws ClusterError if the file cannot be read. */
  async *textOf(file: Blob): AsyncGenerator<string> {
    let decoder: InstanceType<typeof TextDecoder> | undefined;
    try {
      for await (const chunk of this.#bytesOf(file)) {
        decoder ??= new TextDecoder(encodingOf(chunk));
        // Streaming decode is slower, and only needed if a chunk may end within a character.
        yield decoder.decode(chunk, { stream: decoder.encoding !== 'utf-8' || (chunk.at(-1) ?? 0) > 127 });
      }
    } catch (error) {
      throw this.#refuse(this.#name, describeError(error));
    }
  }

  /**
   * Reads the next chunk of the text. Byte arrays in steps are replaced with their length.
   * @param text null at its end.
   * @param isNeeded false for a line that need not be parsed.
   * @returns the records that the chunk completes.
   * @throws ClusterError for a text that is not a trace.
   */
  add(text: string | null, isNeeded: (line: string) => boolean = () => true): readonly TraceEvent[] {
    const decode = (line: string, number: number): TraceEvent | null =>
      isNeeded(line) ? decodeTraceRecord(withoutBytes(line), number) : null;
    const lines = (text ?? '\n').split('\n');
    // The end of a longer line is dropped, which makes it invalid.
    lines[0] = this.#rest.length > lineLengthMax ? this.#rest : this.#rest + (lines[0] ?? '');
    this.#rest = lines.pop() ?? '';
    return lines.map((line) => this.line(line, text !== null, decode)).filter((record) => record !== null);
  }

  /**
   * Reads the next line.
   * @param isWhole whether a line feed ends it.
   * @returns null for the header, and for an empty or invalid line.
   * @throws ClusterError if the first line is invalid.
   */
  line<R extends { readonly kind: string }>(
    text: string,
    isWhole: boolean,
    decode: (text: string, line: number) => R | null,
  ): R | null {
    if (text === '' && !isWhole) return null;
    this.#lines++;
    try {
      if (this.header === null) {
        const { header, event } = decodeTraceStart(text);
        this.header = header;
        if (event === null) return null;
      }
      const record = text.trim() === '' ? null : decode(text, this.#lines);
      if (record?.kind === 'step') this.#steps++;
      return record;
    } catch (error) {
      if (!ClusterError.is(error) || error.code !== 'TRACE_UNREADABLE') throw error;
      const why = error.message.replace(/^The trace cannot be read at /, 'at ').replace(/\.$/, '');
      if (this.header === null && !headerStart.startsWith(text.slice(0, headerStart.length) || '\n'))
        throw this.#refuse(this.#name, notATrace);
      if (!isWhole) this.#end = this.#end === 'corrupt' ? 'corrupt' : 'truncated';
      else if (this.header === null) throw this.#refuse(this.#name, why);
      else if (this.#skipped++ === 0) this.#firstSkipped = { line: this.#lines, why };
      return null;
    }
  }

  /**
   * To be called after the last line.
   * @returns what is wrong with the file, as sentences; null if nothing is.
   * @throws ClusterError if it has no complete step.
   */
  end(): string | null {
    if (this.#steps === 0) throw this.#refuse(this.#name, this.#whyNoSteps());
    const { line } = this.#firstSkipped;
    const problems = [
      this.#end === 'truncated' && 'is truncated',
      this.#end === 'corrupt' && 'has corrupt gzip data, so steps may be missing or wrong',
      this.#skipped === 1 && `has an invalid record at line ${line}`,
      this.#skipped > 1 && `has ${this.#skipped} invalid records, the first at line ${line}`,
    ].filter((problem) => problem !== false);
    if (problems.length === 0) return null;
    const shown = this.#steps === 1 ? '1 complete step is' : `${this.#steps} complete steps are`;
    return `${this.#name} ${problems.join(', and ')}. Its ${shown} shown.`;
  }

  #whyNoSteps(): string {
    if (this.#skipped > 0) return this.#firstSkipped.why;
    if (this.#end !== 'complete') return `it is ${this.#end} before the end of its first step`;
    return this.#lines === 0 ? 'it is empty' : 'it contains no steps';
  }

  async *#bytesOf(file: Blob): AsyncGenerator<Uint8Array> {
    if (await isGzip(file)) {
      this.#end = yield* gunzip(file, this.#inflate, (bytes) => (this.bytes = bytes));
      return;
    }
    const stream = file.stream().getReader();
    try {
      for (let next = await stream.read(); !next.done; next = await stream.read()) {
        const chunk = next.value as Uint8Array;
        this.bytes += chunk.length;
        for (let at = 0; at < chunk.length; at += chunkBytesMax) yield chunk.subarray(at, at + chunkBytesMax);
      }
    } finally {
      void stream.cancel().catch(() => undefined);
    }
  }
}

const bytesBegin = '{"$bytes":"';

/**
 * Replaces a step's byte arrays with their length, which is all that the lab shows of them. They are most of a trace, and parsing
 * them took longer than all the rest.
 */
function withoutBytes(line: string): string {
  if (!line.startsWith('{"kind":"step"')) return line;
  let [text, from] = ['', 0];
  for (let at = line.indexOf('$'); at !== -1; at = line.indexOf('$', Math.max(from, at + 1))) {
    if (!line.startsWith(bytesBegin, at - 2)) continue;
    const first = at - 2 + bytesBegin.length;
    const end = line.indexOf('"', first);
    if (line[end + 1] !== '}') continue;
    const padding = line[end - 1] !== '=' ? 0 : line[end - 2] === '=' ? 2 : 1;
    text += `${line.slice(from, at - 2)}"${((end - first) / 4) * 3 - padding} bytes"`;
    from = end + 2;
  }
  return text + line.slice(from);
}
