/** Reads trace files in chunks, and explains what is wrong with a file that cannot be opened. */
import { ClusterError, type TraceEvent } from '@cluster/core';
import { nodeCore } from '@cluster/core/internal';
import { decodeTraceRecord, decodeTraceStart } from '@cluster/core/support';
import { OpenRun } from './open-run.ts';
import { RunLog } from './run-log.ts';

/** With a larger file, the page would need more memory than a browser provides. */
export const bytesMax = 2 * 2 ** 30;
const stepsMax = 1_500_000;
/** No record of a trace is nearly as long. */
const lineLettersMax = 64 * 2 ** 20;
/** The most records that wait for the end of their event. */
const waitingMax = 80_000;
/** The page handles key presses in the pauses. It redraws the run in only some of them, because that is slow. */
const pauseEveryMs = 80;
const pausesPerProgress = 15;

const refused = (name: string, why: string): ClusterError =>
  new ClusterError({
    code: 'LAB_TRACE_REFUSED',
    fault: 'caller',
    message: `Cannot open ${name}: ${why}.`,
    advice: 'Pass a .cltrace file, as written by dumpTrace() or by a failing simulation.',
  });

const tooLarge = (name: string, has: string): ClusterError =>
  refused(
    name,
    `it has ${has}, which exceeds the limit of this page; \`cluster-lab step\` opens traces of any size`,
  );

/**
 * @param onProgress is called now and then with the read part of the file, from 0 to 1, and the run so far. The page can
 * work in between.
 * @throws ClusterError that says what is wrong with it.
 */
export async function readTraceFile(
  file: File,
  onProgress?: (share: number, run: OpenRun | null) => void,
): Promise<OpenRun> {
  if (file.size > bytesMax) throw tooLarge(file.name, `${Math.round(file.size / 2 ** 20)} MiB`);
  let bytes = 0;
  const count = new TransformStream<Uint8Array<ArrayBuffer>, Uint8Array<ArrayBuffer>>(
    {
      transform: (chunk, controller) => {
        bytes += chunk.length;
        controller.enqueue(chunk);
      },
    },
    undefined,
    { highWaterMark: 8 },
  );
  const counted = file.stream().pipeThrough(count);
  const reader = new TraceReader(file.name);
  let [dueMs, pauses] = [performance.now() + pauseEveryMs, 0];
  try {
    for await (const text of textOf((await isGzip(file)) ? unpack(counted) : counted)) {
      reader.add(text);
      if (performance.now() < dueMs) continue;
      if (pauses++ % pausesPerProgress === 2) onProgress?.(bytes / file.size, reader.run);
      await new Promise((resolve) => setTimeout(resolve));
      dueMs = performance.now() + pauseEveryMs;
    }
  } catch (error) {
    if (ClusterError.is(error)) throw error;
    // A truncated compressed file, e.g. because its writer was killed.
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
  const reader = stream.getReader();
  const decoder = new TextDecoder();
  try {
    for (let { done, value } = await reader.read(); !done; { done, value } = await reader.read())
      // Streaming decode is slower, and only needed if a chunk may end within a character.
      yield decoder.decode(value, { stream: (value?.at(-1) ?? 0) > 127 });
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

/** Builds a run from the text of a trace, which arrives in chunks of any size. */
class TraceReader {
  readonly #name: string;
  #run: OpenRun | null = null;
  #lines = 0;
  /** The beginning of a line whose end has not come yet. */
  #rest = '';
  /** Records that are not in the log yet. */
  #records: TraceEvent[] = [];
  readonly #checkpointed = new Set<string>();
  #first = 0;
  #last = 0;
  #steps = 0;

  constructor(name: string) {
    this.#name = name;
  }

  /** Null until it has a step. */
  get run(): OpenRun | null {
    return this.#run?.log.length ? this.#run : null;
  }

  add(text: string): void {
    const lines = text.split('\n');
    lines[0] = this.#rest + (lines[0] ?? '');
    this.#rest = lines.pop() ?? '';
    if (this.#rest.length > lineLettersMax)
      throw refused(this.#name, 'it is not a valid trace: a line exceeds the limit of 64 MiB');
    for (const line of lines) this.#addLine(line);
  }

  /** @param isCutOff Whether the file is truncated. The part that was read is shown. */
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
    if (this.#run === null) throw this.#notATrace();
    if (this.#steps === 0) throw refused(this.#name, 'it contains no steps');
    this.#run.isCutOff = !isWhole;
    return this.#run;
  }

  #notATrace(): ClusterError {
    return refused(this.#name, 'its first line is not a valid trace header');
  }

  #addLine(line: string): void {
    this.#lines++;
    try {
      if (this.#run === null) {
        const { header, event } = decodeTraceStart(line);
        this.#run = new OpenRun(this.#name, new RunLog(header));
        if (event === null) return;
      }
      if (line !== '' && !this.#isRedundantCheckpoint(line))
        this.#addRecord(decodeTraceRecord(withoutBytes(line), this.#lines));
    } catch (error) {
      if (!ClusterError.is(error) || error.code !== 'TRACE_UNREADABLE') throw error;
      if (this.#lines === 1 && !line.startsWith('{"kind":"header"')) throw this.#notATrace();
      throw refused(this.#name, whyOf(error));
    }
  }

  /** Checkpoints are the longest lines. The page needs only a core's first one, those of restarts, and those of live nodes. */
  #isRedundantCheckpoint(line: string): boolean {
    const [, place] = /^\{"kind":"checkpoint".{0,80}?("node":.*?),"state":/.exec(line) ?? [];
    if (place === undefined || place.endsWith(`"core":"${nodeCore}"`)) return false;
    const isKnown = this.#checkpointed.has(place);
    this.#checkpointed.add(place);
    return isKnown && !line.includes('"begins":true');
  }

  #addRecord(record: TraceEvent): void {
    if (this.#beginsEvent(record)) this.#flush();
    this.#records.push(record);
    if (record.kind !== 'step') return;
    if (++this.#steps > stepsMax) throw tooLarge(this.#name, `more than ${stepsMax / 1e6} million steps`);
    this.#first ||= record.seq;
    this.#last = Math.max(this.#last, record.seq);
  }

  /**
   * Whether the pending records may be appended to the log. Few should be pending: those that the log discards are cheap to collect
   * while in the young generation. But a message, and a nested step, are written before the step that caused them.
   */
  #beginsEvent({ seq }: TraceEvent): boolean {
    const { length } = this.#records;
    const isWhole = this.#steps === this.#last - this.#first + 1 && this.#records.at(-1)?.kind === 'step';
    return length > waitingMax || (length > 200 && isWhole && seq > this.#last);
  }

  #flush(): void {
    this.#run?.log.append(this.#records);
    this.#records = [];
  }
}

const bytesBegin = '{"$bytes":"';

/**
 * Replaces a step's byte arrays with their length, which is all that the page shows of them. They are most of a trace, and parsing
 * them took longer than all the rest.
 */
function withoutBytes(line: string): string {
  if (!line.startsWith('{"kind":"step"')) return line;
  let [text, from] = ['', 0];
  for (let at = line.indexOf('$'); at !== -1; at = line.indexOf('$', Math.max(from, at + 1))) {
    const first = at - 2 + bytesBegin.length;
    const end = line.indexOf('"', first);
    if (!line.startsWith(bytesBegin, at - 2) || line[end + 1] !== '}') continue;
    const padding = line[end - 1] !== '=' ? 0 : line[end - 2] === '=' ? 2 : 1;
    text += `${line.slice(from, at - 2)}"${((end - first) / 4) * 3 - padding} bytes"`;
    from = end + 2;
  }
  return text + line.slice(from);
}

const whyOf = ({ message }: ClusterError): string =>
  message.replace(/^The trace cannot be read at /, 'at ').replace(/\.$/, '');
