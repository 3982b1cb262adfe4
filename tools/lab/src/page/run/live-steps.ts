/** Reads the steps that a live node sends, and reports an error when they are not a valid trace. */
import {
  ClusterError,
  decodeTraceHeader,
  decodeTraceRecord,
  type TraceCheckpoint,
  type TraceHeader,
  type TraceStep,
} from '@cluster/core';
import { liveNodeError } from '@cluster/lab';

/** The longest line that is accepted. No step of a node is nearly as long. */
const lineLettersMax = 4 * 2 ** 20;

export class LiveSteps {
  /** Checkpoints that have arrived, until somebody takes them. */
  readonly states: TraceCheckpoint[] = [];
  readonly #where: string;
  #header: TraceHeader | null = null;
  /** The beginning of a line whose end has not arrived yet. */
  #incomplete = '';
  #lines = 0;
  #steps: TraceStep[] = [];
  #latestMs = 0;
  #node = '';

  /** @param where the node is, for errors. */
  constructor(where: string) {
    this.#where = where;
  }

  /** The header of the trace; null until it has arrived. */
  get header(): TraceHeader | null {
    return this.#header;
  }

  /** The time of the latest step that has arrived; 0 before the first. */
  get latestMs(): number {
    return this.#latestMs;
  }

  /** Its name in its own steps; empty before the first. */
  get node(): string {
    return this.#node;
  }

  /** @param text the next piece, which may end anywhere. @throws ClusterError `LAB_NODE_REFUSED` */
  add(text: string): void {
    const lines = (this.#incomplete + text).split('\n');
    this.#incomplete = lines.pop() ?? '';
    if (this.#incomplete.length > lineLettersMax)
      throw liveNodeError(this.#where, 'a line exceeds the limit of 4 MiB');
    try {
      for (const line of lines) this.#addLine(line);
    } catch (error) {
      const why = ClusterError.is(error) ? error.message.replace(/\.$/, '') : String(error);
      throw liveNodeError(this.#where, `its response is not a valid trace. ${why}`);
    }
  }

  #addLine(line: string): void {
    this.#lines++;
    if (this.#header === null) {
      this.#header = decodeTraceHeader(line);
      return;
    }
    const record = decodeTraceRecord(line, this.#lines);
    if (record.kind === 'checkpoint') this.states.push(record);
    if (record.kind !== 'step') return;
    this.#steps.push(record);
    this.#node = record.node;
    this.#latestMs = Math.max(this.#latestMs, record.at ?? 0);
  }

  /** Removes and returns the steps up to a time. */
  take(untilMs: number): readonly TraceStep[] {
    const later = this.#steps.findIndex(({ at = 0 }) => at > untilMs);
    const taken = later === -1 ? this.#steps : this.#steps.slice(0, later);
    this.#steps = later === -1 ? [] : this.#steps.slice(later);
    // Where one core calls another within a step, the inner step is written first.
    return taken.toSorted((a, b) => a.seq - b.seq);
  }
}
