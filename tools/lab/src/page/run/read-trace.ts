/** Reads trace files piece by piece, and explains what is wrong with a file that cannot be opened. */
import { ClusterError, decodeTraceHeader, decodeTraceRecord, nodeCore, type TraceEvent } from '@cluster/core';
import { OpenRun } from './open-run.ts';
import { RunLog } from './run-log.ts';

/** With a larger file, the page would need more memory than a browser provides. */
export const bytesMax = 2 * 2 ** 30;
const stepsMax = 1_500_000;
/** No record of a trace is nearly as long. */
const lineLettersMax = 64 * 2 ** 20;
const recordsAtOnce = 20_000;

const refused = (name: string, why: string): ClusterError =>
  new ClusterError({
    code: 'LAB_TRACE_REFUSED',
    fault: 'caller',
    message: `${name} was not opened: ${why}.`,
    advice: 'Give a .cltrace file, e.g. one that `pnpm sim --trace DIR` has written.',
  });

const tooLarge = (name: string, has: string): ClusterError =>
  refused(name, `it has ${has}, which is more than this page takes; \`pnpm step\` opens traces of any size`);

/**
 * @param onProgress is called now and then with the read part of the file, from 0 to 1. The page can work in between.
 * @throws ClusterError that says what is wrong with it.
 */
export async function readTraceFile(file: File, onProgress?: (share: number) => void): Promise<OpenRun> {
  if (file.size > bytesMax) throw tooLarge(file.name, `${Math.round(file.size / 2 ** 20)} MiB`);
  let bytes = 0;
  const count = new TransformStream<Uint8Array<ArrayBuffer>, Uint8Array<ArrayBuffer>>({
    transform: (chunk, controller) => {
      bytes += chunk.length;
      controller.enqueue(chunk);
    },
  });
  const counted = file.stream().pipeThrough(count);
  const reader = new TraceReader(file.name);
  try {
    for await (const text of textOf((await isGzip(file)) ? unpack(counted) : counted)) {
      if (!reader.add(text)) continue;
      onProgress?.(bytes / file.size);
      await new Promise((resolve) => setTimeout(resolve));
    }
  } catch (error) {
    if (ClusterError.is(error)) throw error;
    // A packed file that is cut off, e.g. because its writer was killed.
    return reader.end(true);
  }
  return reader.end();
}

const isGzip = async (file: File): Promise<boolean> => {
  const [a, b] = new Uint8Array(await file.slice(0, 2).arrayBuffer());
  return a === 0x1f && b === 0x8b;
};

const unpack = (stream: ReadableStream<Uint8Array<ArrayBuffer>>): ReadableStream<Uint8Array<ArrayBuffer>> =>
  stream.pipeThrough(new DecompressionStream('gzip'));

async function* textOf(stream: ReadableStream<Uint8Array<ArrayBuffer>>): AsyncGenerator<string> {
  const reader = stream.pipeThrough(new TextDecoderStream()).getReader();
  try {
    for (let { done, value } = await reader.read(); !done; { done, value } = await reader.read())
      yield value ?? '';
  } finally {
    void reader.cancel().catch(() => undefined);
  }
}

/** @throws ClusterError that says what is wrong with it. */
export function readTrace(name: string, text: string): OpenRun {
  const reader = new TraceReader(name);
  reader.add(text);
  return reader.end();
}

/** Makes a run of the text of a trace, which comes in pieces of any size. */
class TraceReader {
  readonly #name: string;
  #log: RunLog | null = null;
  #lines = 0;
  /** The beginning of a line whose end has not come yet. */
  #rest = '';
  /** Records that are not in the log yet. */
  #records: TraceEvent[] = [];
  #first = 0;
  #last = 0;
  #steps = 0;

  constructor(name: string) {
    this.#name = name;
  }

  /** @returns whether records have been added to the run since the last call. */
  add(text: string): boolean {
    const lines = text.split('\n');
    lines[0] = this.#rest + (lines[0] ?? '');
    this.#rest = lines.pop() ?? '';
    if (this.#rest.length > lineLettersMax)
      throw refused(this.#name, 'it is no trace: it has a line without an end');
    for (const line of lines) this.#addLine(line);
    if (this.#records.length < recordsAtOnce || !this.#isBetweenEvents) return false;
    this.#flush();
    return true;
  }

  /** @param isCutOff Whether the file has not come whole. What has come is shown. */
  end(isCutOff = false): OpenRun {
    let isWhole = !isCutOff;
    if (this.#rest !== '') {
      try {
        this.#addLine(this.#rest);
      } catch (error) {
        if (this.#steps === 0) throw error;
        isWhole = false;
      }
    }
    this.#flush();
    if (this.#log === null) throw this.#isNoTrace();
    if (this.#steps === 0) throw refused(this.#name, 'it holds no step');
    const run = new OpenRun(this.#name, this.#log);
    run.isCutOff = !isWhole;
    return run;
  }

  #isNoTrace(): ClusterError {
    return refused(this.#name, 'it is no trace: its first line is not the header of one');
  }

  #addLine(line: string): void {
    this.#lines++;
    try {
      if (this.#log === null) this.#log = new RunLog(decodeTraceHeader(line));
      else if (line !== '' && !isLaterCheckpoint(line)) this.#addRecord(decodeTraceRecord(line, this.#lines));
    } catch (error) {
      if (!ClusterError.is(error) || error.code !== 'TRACE_UNREADABLE') throw error;
      if (this.#lines === 1 && !line.startsWith('{"kind":"header"')) throw this.#isNoTrace();
      throw refused(this.#name, whyOf(error));
    }
  }

  #addRecord(record: TraceEvent): void {
    this.#records.push(record);
    if (record.kind !== 'step') return;
    if (++this.#steps > stepsMax) throw tooLarge(this.#name, `more than ${stepsMax / 1e6} million steps`);
    this.#first ||= record.seq;
    this.#last = Math.max(this.#last, record.seq);
  }

  /** Whether every step so far is complete: a message, and a step within another, are written before the step that made them. */
  get #isBetweenEvents(): boolean {
    const isWhole = this.#steps === this.#last - this.#first + 1 && this.#records.at(-1)?.kind === 'step';
    return isWhole || this.#records.length > 4 * recordsAtOnce;
  }

  #flush(): void {
    this.#log?.append(this.#records);
    this.#records = [];
  }
}

/** The page needs only the checkpoints with which cores begin, and those of live nodes. The others are the longest lines of a trace. */
const isLaterCheckpoint = (line: string): boolean =>
  line.startsWith('{"kind":"checkpoint"') &&
  !line.includes('"begins":true') &&
  !line.includes(`"core":"${nodeCore}"`);

const whyOf = ({ message }: ClusterError): string =>
  message.replace(/^The trace cannot be read at /, 'at ').replace(/\.$/, '');
