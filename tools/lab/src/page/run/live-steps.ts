/** Reads the steps that a live node sends, and reports an error when they are not a valid trace. */
import { ClusterError, type TraceCheckpoint, type TraceHeader, type TraceStep } from '@cluster/core';
import { decodeTraceHeader } from '@cluster/core/internal';
import { decodeTraceRecord } from '@cluster/core/support';
import { liveNodeError } from '@cluster/lab/internal';
import { trackKey } from './silences.ts';

/** The longest line that is accepted. No step of a node is nearly as long. */
const lineLettersMax = 4 * 2 ** 20;

/** A node sends its steps in batches, so a checkpoint may overtake those of this time. */
const checkpointLeadMs = 200;

export class LiveSteps {
  /** Received checkpoints that have not been consumed yet. */
  readonly states: TraceCheckpoint[] = [];
  /** The cores that have sent steps, by `trackKey`. */
  readonly cores = new Set<string>();
  readonly #where: string;
  #header: TraceHeader | null = null;
  /** The beginning of a line whose end has not arrived yet. */
  #incomplete = '';
  #lines = 0;
  #steps: TraceStep[] = [];
  #latestMs = 0;
  /** No step has arrived since the last checkpoint. */
  #isIdle = true;

  /** @param where the node is, for errors. */
  constructor(where: string) {
    this.#where = where;
  }

  /** The header of the trace; null until it has arrived. */
  get header(): TraceHeader | null {
    return this.#header;
  }

  /** The time up to which its steps have arrived; 0 before the first. */
  get latestMs(): number {
    return this.#latestMs;
  }

  /** Whether all steps that have arrived were taken. */
  get isDrained(): boolean {
    return this.#steps.length === 0;
  }

  /** @param text the next chunk, which may end anywhere. @throws ClusterError `LAB_NODE_REFUSED` */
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
    if (record.kind === 'checkpoint') {
      this.states.push(record);
      // An idle node sends only checkpoints, and must not hold back the others. Those of a busy node overtake its steps.
      if (this.#isIdle) this.#latestMs = Math.max(this.#latestMs, record.t - checkpointLeadMs);
      this.#isIdle = true;
    }
    if (record.kind !== 'step') return;
    this.#isIdle = false;
    this.#steps.push(record);
    this.cores.add(trackKey(record));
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
