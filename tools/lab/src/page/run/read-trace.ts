/** Builds a run from a trace file, in chunks. */
import type { ClusterError, TraceEvent } from '@cluster/core';
import { nodeCore } from '@cluster/core/internal';
import { TraceReader, traceRefused } from '@cluster/lab/internal';
import { OpenRun } from './open-run.ts';
import { RunLog } from './run-log.ts';

/** With a larger file, the page would need more memory than a browser provides. */
export const bytesMax = 2 * 2 ** 30;
const stepsMax = 1_500_000;
/** The most records that wait for the end of their event. */
const waitingMax = 80_000;
/** The page handles key presses in the pauses. It redraws the run in only some of them, because that is slow. */
const pauseEveryMs = 80;
const pausesPerProgress = 15;

const tooLarge = (name: string, has: string): ClusterError =>
  traceRefused(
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
  const builder = new RunBuilder(file.name);
  let [dueMs, pauses] = [performance.now() + pauseEveryMs, 0];
  for await (const text of builder.reader.textOf(file)) {
    builder.add(text);
    if (performance.now() < dueMs) continue;
    if (pauses++ % pausesPerProgress === 2) onProgress?.(builder.reader.bytes / file.size, builder.run);
    await new Promise((resolve) => setTimeout(resolve));
    dueMs = performance.now() + pauseEveryMs;
  }
  return builder.end();
}

/** @throws ClusterError that says what is wrong with it. */
export function readTrace(name: string, text: string): OpenRun {
  const builder = new RunBuilder(name);
  builder.add(text);
  return builder.end();
}

/** Builds a run from the text of a trace, which arrives in chunks of any size. */
class RunBuilder {
  readonly reader: TraceReader;
  readonly #name: string;
  #run: OpenRun | null = null;
  /** Records that are not in the log yet. */
  #records: TraceEvent[] = [];
  readonly #checkpointed = new Set<string>();
  #first = 0;
  #last = 0;
  #steps = 0;

  constructor(name: string) {
    this.#name = name;
    this.reader = new TraceReader(name);
  }

  /** Null until it has a step. */
  get run(): OpenRun | null {
    return this.#run?.log.length ? this.#run : null;
  }

  /** @param text null at its end. */
  add(text: string | null): void {
    const records = this.reader.add(text, (line) => !this.#isRedundantCheckpoint(line));
    const { header } = this.reader;
    if (header !== null) this.#run ??= new OpenRun(this.#name, new RunLog(header));
    for (const record of records) this.#addRecord(record);
  }

  end(): OpenRun {
    this.add(null);
    const notice = this.reader.end();
    this.#flush();
    return Object.assign(this.#run as OpenRun, { notice });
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
