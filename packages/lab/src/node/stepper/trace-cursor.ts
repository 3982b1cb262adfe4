/**
 * Random access to the steps of a trace, and to the state after each.
 *
 * Stepping back undoes nothing: the state is recomputed from the nearest earlier snapshot. So a step looks the same however it was
 * reached, and a trace may be larger than memory.
 */
import type { TraceEvent, TraceFate, TraceHeader, TraceMessage, TraceStep } from '@cluster/core';
import { type MachineStep, parsePlain } from '@cluster/core/support';
import { isMachine } from '../../breakpoint.ts';
import { explainViolation, type Story } from '../../story/story.ts';
import type { TraceReader } from '../../trace-reader.ts';
import { type Change, keyOf, Moment } from './moment.ts';
import { TraceIndex } from './trace-index.ts';
import { type Bytes, TraceLines } from './trace-lines.ts';

/** Which steps to visit; an omitted field matches everything. */
export interface StepFilter {
  readonly node?: string;
  readonly core?: string;
  /** A machine's id (`raft.role`) or an instance (`n2` of a table). */
  readonly machine?: string;
}

export interface StepReference {
  readonly seq: number;
  readonly t: number;
  readonly at?: number;
  readonly node: string;
  readonly core: string;
  readonly input: string;
}

export interface PendingView {
  readonly timer: string;
  readonly dueMs: number;
  /** Milliseconds from the step; negative for one that is overdue. */
  readonly inMs: number;
}

export interface MachineView {
  readonly core: string;
  readonly machine: string;
  readonly instance: string;
  readonly state: string;
  /** Whether this step changed it. */
  readonly changed: boolean;
}

/** A message that the step has sent, and its fate; none if the trace ends first. */
export interface SentMessage {
  readonly message: TraceMessage;
  readonly fates: readonly TraceFate[];
}

/** A value of the core's trace view, e.g. its term. */
export interface KnownValue {
  readonly name: string;
  readonly value: unknown;
  /** Whether this step changed it. */
  readonly changed: boolean;
}

export interface StepView {
  readonly seq: number;
  readonly t: number;
  /** The time that all nodes share, where the node's own clock differs from it. */
  readonly at?: number;
  /** The message that caused the input. */
  readonly message?: number;
  readonly sent: readonly SentMessage[];
  /** What is known of the core after the step. */
  readonly known: readonly KnownValue[];
  readonly node: string;
  readonly core: string;
  readonly input: TraceStep['input'];
  readonly cause: StepReference | null;
  /** The steps that this one's effects caused. */
  readonly consequences: readonly StepReference[];
  readonly machines: readonly MachineStep[];
  readonly effects: TraceStep['effects'];
  /** The core's pending timers after the step, earliest first. */
  readonly timers: readonly PendingView[];
  /** All machines of the node, as they are after the step. */
  readonly states: readonly MachineView[];
}

export class TraceCursor {
  readonly header: TraceHeader;
  /** What is wrong with the file; null if nothing is. */
  readonly notice: string | null;
  readonly #lines: TraceLines;
  readonly #index: TraceIndex;
  /** The moment after the first `#records` records. */
  #now = new Moment();
  #records = 0;
  #story: Story | null = null;
  /** Snapshots on the way to the current position, so that stepping back need not replay from far away. */
  #recent: { readonly records: number; readonly moment: Moment }[] = [];

  /** @throws ClusterError for a file without a complete step. */
  constructor(bytes: Bytes, reader: TraceReader) {
    this.#lines = new TraceLines(bytes);
    this.#index = new TraceIndex(this.#lines, reader);
    this.header = this.#index.header;
    this.notice = this.#index.notice;
  }

  get length(): number {
    return this.#index.length;
  }

  get nodes(): readonly string[] {
    return this.#index.nodes;
  }

  step(index: number): TraceStep | undefined {
    if (index < 0 || index >= this.length) return undefined;
    return parsePlain(this.#textOf(this.#index.positionOf(index))) as TraceStep;
  }

  /** The index of the step with this number; the next one if it is not in the trace; -1 beyond the end. */
  indexOf(seq: number): number {
    return this.#index.indexOf(seq);
  }

  /** The nearest matching step from `index` (exclusive) in a direction; -1 if there is none. */
  next(index: number, direction: 1 | -1, passes: (step: TraceStep) => boolean = () => true): number {
    for (let i = index + direction; i >= 0 && i < this.length; i += direction) {
      if (passes(this.step(i) as TraceStep)) return i;
    }
    return -1;
  }

  /** The number of a step and of the last one, e.g. `12 of 345`. */
  positionOf(index: number): string {
    return `${this.step(index)?.seq ?? 0} of ${this.step(this.length - 1)?.seq ?? 0}`;
  }

  causeOf(index: number): number {
    return this.#index.causeOf(index);
  }

  consequencesOf(index: number): readonly number[] {
    return this.#index.effectsOf(index);
  }

  /** Data from other records is read lazily. */
  view(index: number): StepView {
    const step = this.step(index) as TraceStep;
    const { seq, t, at, message, node, core, input, machines, effects } = step;
    const cause = (): StepReference | null => {
      const found = this.causeOf(index);
      return found === -1 ? null : this.#reference(found);
    };
    const consequences = (): StepReference[] => this.consequencesOf(index).map((one) => this.#reference(one));
    // Includes the checkpoints after the step, up to the next step.
    const moment = (): Moment => this.#momentAfter(this.#index.positionOf(index + 1));
    const timers = (): PendingView[] =>
      [...moment().timersOf(node, core)]
        .map(([timer, dueMs]) => ({ timer, dueMs, inMs: dueMs - t }))
        .toSorted((a, b) => a.dueMs - b.dueMs || (a.timer < b.timer ? -1 : 1));
    const states = (): MachineView[] => {
      const touched = new Set(step.machines.map(({ machine, instance }) => keyOf(core, machine, instance)));
      return [...moment().machinesOf(node)]
        .toSorted(([a], [b]) => (a < b ? -1 : 1))
        .map(([key, machine]) => ({ ...machine, changed: touched.has(key) }));
    };
    const known = (): KnownValue[] =>
      [...moment().viewOf(node, core)].map(([name, value]) => ({
        name,
        value: parsePlain(JSON.stringify(value)),
        changed: step.view !== undefined && Object.hasOwn(step.view, name),
      }));
    const sent = (): SentMessage[] => this.#sentBy(index, seq);
    return {
      seq,
      t,
      ...(at === undefined ? {} : { at }),
      ...(message === undefined ? {} : { message }),
      get sent() {
        return sent();
      },
      get known() {
        return known();
      },
      node,
      core,
      input,
      get cause() {
        return cause();
      },
      get consequences() {
        return consequences();
      },
      machines,
      effects,
      get timers() {
        return timers();
      },
      get states() {
        return states();
      },
    };
  }

  /** The explanation of the trace's violation; null if it has none. Reads the whole trace on the first call. */
  story(): Story | null {
    const { broke } = this.header;
    // A truncated trace may end before its violation.
    if (broke === undefined || (this.notice !== null && this.indexOf(broke.seq) === -1)) return null;
    return (this.#story ??= explainViolation(broke, this.records()));
  }

  *records(): Generator<TraceEvent> {
    for (let record = 0; record < this.#index.records; record++)
      yield parsePlain(this.#textOf(record)) as TraceEvent;
  }

  close(): void {
    this.#lines.close();
  }

  /** Message records are near the step that sent them: after the previous step, and before the next ones have ended. */
  #sentBy(index: number, seq: number): SentMessage[] {
    const sent: SentMessage[] = [];
    const from = index === 0 ? 0 : this.#index.positionOf(index - 1) + 1;
    const to = Math.min(this.#index.records, this.#index.positionOf(index) + recordsAfterMax);
    for (let record = from; record < to; record++) {
      const text = this.#textOf(record);
      if (!text.startsWith('{"kind":"message"')) continue;
      const message = parsePlain(text) as TraceEvent;
      if (message.kind !== 'message' || message.cause !== seq) continue;
      const fates = this.#index
        .fatesOf(message.id)
        .map((offset) => parsePlain(this.#lines.at(offset)?.text ?? 'null') as TraceFate);
      sent.push({ message, fates });
    }
    return sent;
  }

  #reference(index: number): StepReference {
    const { seq, t, at, node, core, input } = this.step(index) as TraceStep;
    return { seq, t, ...(at === undefined ? {} : { at }), node, core, input: input.type };
  }

  #textOf(record: number): string {
    return this.#lines.at(this.#index.offsetOf(record))?.text ?? '';
  }

  /** Replays from the current position, or from the nearest snapshot. */
  #momentAfter(records: number): Moment {
    const kept = this.#index.before(records);
    if (this.#records > records || this.#records < kept.records) {
      const recent = this.#recent.findLast((one) => one.records <= records);
      const from = recent !== undefined && recent.records >= kept.records ? recent : kept;
      if (from === kept) this.#recent = [];
      this.#now = from.moment.copy();
      this.#records = from.records;
    }
    while (this.#records < records) {
      this.#now.apply(JSON.parse(this.#textOf(this.#records)) as Change);
      this.#records++;
      if (this.#records % recordsPerRecent === 0 && (this.#recent.at(-1)?.records ?? 0) < this.#records)
        this.#recent.push({ records: this.#records, moment: this.#now.copy() });
      if (this.#recent.length > recentMax) this.#recent.shift();
    }
    return this.#now;
  }
}

const [recordsPerRecent, recentMax] = [64, 256];
/** If one core calls another within a step, the callee's records lie between the step and the messages that it sends afterwards. */
const recordsAfterMax = 64;

/** Whether a step matches a filter. */
export function passes({ node, core, machine }: StepFilter, step: TraceStep): boolean {
  if (node !== undefined && step.node !== node) return false;
  if (core !== undefined && step.core !== core) return false;
  return machine === undefined || step.machines.some((one) => isMachine(one, machine));
}
