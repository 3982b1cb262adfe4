/**
 * An index of a trace file, built in one pass: about 50 bytes per step, plus occasional state snapshots from which any later state is
 * computed. Records are sorted by the start of their step, because a nested step is written before the one that contains it.
 */
import type { TraceHeader } from '@cluster/core';
import { decodeTraceRecord } from '@cluster/core/support';
import type { TraceReader } from '../../trace-reader.ts';
import { type Change, Moment } from './moment.ts';
import type { TraceLines } from './trace-lines.ts';

/** The moment after the first `records` records. */
interface Mark {
  readonly records: number;
  readonly moment: Moment;
  /** The highest `seq` of them. */
  readonly seq: number;
}

/** Sentinels in the column of causes: a record that is not a step has no cause, and neither has an external input. */
const [noStep, outside] = [-2, -1];

export class TraceIndex {
  readonly header: TraceHeader;
  readonly nodes: readonly string[];
  /** What is wrong with the file; null if nothing is. */
  readonly notice: string | null;
  readonly #marks: readonly Mark[];
  /** For each record: the offset of its line. */
  readonly #offsets: Float64Array;
  /** For each step: its record index, and its `seq`. */
  readonly #positions: Uint32Array;
  readonly #seqs: Float64Array;
  /** For each step, as step indexes: its cause, its first effect, and the next effect of its cause. -1 = none. */
  readonly #causes: Int32Array;
  readonly #effects: Int32Array;
  readonly #siblings: Int32Array;
  readonly #fates: Fates;

  /** @throws ClusterError for a file without a complete step. */
  constructor(lines: TraceLines, reader: TraceReader) {
    const scan = new Scan();
    // A byte-order mark has three bytes.
    let offset = lines.at(0)?.text.startsWith('\uFEFF') === true ? 3 : 0;
    for (let line = lines.at(offset); line !== null; line = lines.at(offset)) {
      const record = reader.line(line.text, line.isWhole, parse);
      if (record !== null) scan.add(record, offset);
      offset = line.next;
    }
    this.notice = reader.end();
    this.header = reader.header as TraceHeader;
    const { offsets, seqs, causes } = scan.inOrder();
    this.nodes = [...scan.nodes].toSorted();
    this.#fates = scan.fates;
    this.#marks = scan.marks;
    this.#offsets = offsets;
    this.#positions = Uint32Array.from(positionsOfSteps(causes));
    this.#seqs = Float64Array.from(this.#positions, (position) => seqs[position] as number);
    this.#causes = Int32Array.from(this.#positions, (position) => {
      const cause = causes[position] as number;
      const step = cause === outside ? -1 : this.indexOf(cause);
      return this.#seqs[step] === cause ? step : -1;
    });
    this.#effects = new Int32Array(this.length).fill(-1);
    this.#siblings = new Int32Array(this.length).fill(-1);
    for (let step = this.length - 1; step >= 0; step--) {
      const cause = this.#causes[step] as number;
      if (cause === -1) continue;
      this.#siblings[step] = this.#effects[cause] as number;
      this.#effects[cause] = step;
    }
  }

  /** Number of steps. */
  get length(): number {
    return this.#positions.length;
  }

  /** Number of records, with the checkpoints. */
  get records(): number {
    return this.#offsets.length;
  }

  offsetOf(record: number): number {
    return this.#offsets[record] as number;
  }

  /** The record index of a step; beyond the last step, the number of records. */
  positionOf(step: number): number {
    return this.#positions[step] ?? this.records;
  }

  /** The first step of this number or a higher one; -1 when there is none. */
  indexOf(seq: number): number {
    let [low, high] = [0, this.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#seqs[middle] as number) < seq) low = middle + 1;
      else high = middle;
    }
    return low === this.length ? -1 : low;
  }

  causeOf(step: number): number {
    return this.#causes[step] ?? -1;
  }

  effectsOf(step: number): readonly number[] {
    const found: number[] = [];
    for (let one = this.#effects[step] ?? -1; one !== -1; one = this.#siblings[one] as number)
      found.push(one);
    return found;
  }

  /** The file offsets of a message's fates, in the order in which they became known. */
  fatesOf(message: number): readonly number[] {
    return this.#fates.of(message);
  }

  /** The last snapshot that covers at most this many records. */
  before(records: number): Omit<Mark, 'seq'> {
    return this.#marks.findLast((mark) => mark.records <= records) ?? { records: 0, moment: new Moment() };
  }
}

function* positionsOfSteps(causes: Float64Array): Generator<number> {
  for (const [position, cause] of causes.entries()) if (cause !== noStep) yield position;
}

const [marksMax, markedMax] = [128, 1_000_000];

/** Reads records in the order of the file. */
class Scan {
  readonly nodes = new Set<string>();
  readonly fates = new Fates();
  marks: Mark[] = [];
  readonly #offsets = new Column();
  readonly #seqs = new Column();
  readonly #causes = new Column();
  readonly #now = new Moment();
  #highest = 0;
  #isInOrder = true;
  #recordsPerMark = 512;

  add(record: RawRecord, offset: number): void {
    const { seq, node, kind, cause } = record;
    if (seq < this.#highest) this.#isInOrder = false;
    this.#highest = Math.max(this.#highest, seq);
    // A step that began earlier: the snapshots taken since contain later steps. Those belong to other cores, since a core takes one
    // input at a time.
    while ((this.marks.at(-1)?.seq ?? 0) > seq) this.marks.pop();
    this.#offsets.push(offset);
    this.#seqs.push(seq);
    this.#causes.push(kind === 'step' ? (cause ?? outside) : noStep);
    if (kind === 'step') this.nodes.add(node);
    if (kind === 'fate') this.fates.add((record as { readonly message?: number }).message ?? 0, offset);
    this.#now.apply(record);
    if (this.#offsets.length % this.#recordsPerMark === 0) this.#mark();
  }

  #mark(): void {
    this.marks.push({ records: this.#offsets.length, seq: this.#highest, moment: this.#now.copy() });
    if (this.marks.length < marksMax && this.marks.length * this.#now.size < markedMax) return;
    this.#recordsPerMark *= 2;
    this.marks = this.marks.filter(({ records }) => records % this.#recordsPerMark === 0);
  }

  /** The columns, in the order in which steps began. */
  inOrder(): { readonly offsets: Float64Array; readonly seqs: Float64Array; readonly causes: Float64Array } {
    const [offsets, seqs, causes] = [this.#offsets.values, this.#seqs.values, this.#causes.values];
    if (this.#isInOrder) return { offsets, seqs, causes };
    // Stable: a checkpoint stays after its step.
    const order = Uint32Array.from(seqs.keys()).sort(
      (a, b) => (seqs[a] as number) - (seqs[b] as number) || a - b,
    );
    const sorted = (column: Float64Array): Float64Array =>
      Float64Array.from(order, (position) => column[position] as number);
    return { offsets: sorted(offsets), seqs: sorted(seqs), causes: sorted(causes) };
  }
}

/** For each message, the offsets of its fates, each linked to the previous one: a message has one, or three if it was duplicated. */
class Fates {
  readonly #offsets = new Column();
  readonly #before = new Column();
  readonly #latest = new Column();

  add(message: number, offset: number): void {
    while (this.#latest.length <= message) this.#latest.push(-1);
    this.#before.push(this.#latest.values[message] as number);
    this.#latest.values[message] = this.#offsets.length;
    this.#offsets.push(offset);
  }

  of(message: number): readonly number[] {
    const found: number[] = [];
    for (let at = this.#latest.values[message] ?? -1; at !== -1; at = this.#before.values[at] as number)
      found.push(this.#offsets.values[at] as number);
    return found.toReversed();
  }
}

/** Numbers, eight bytes each. */
class Column {
  length = 0;
  #values = new Float64Array(1024);

  push(value: number): void {
    if (this.length === this.#values.length) {
      const larger = new Float64Array(this.length * 2);
      larger.set(this.#values);
      this.#values = larger;
    }
    this.#values[this.length++] = value;
  }

  get values(): Float64Array {
    return this.#values.subarray(0, this.length);
  }
}

type RawRecord = Change & { readonly seq: number; readonly cause?: number | null };

/** The raw record, with its bytes and maps not decoded. The schema supplies the error message for an invalid one. */
function parse(text: string, line: number): RawRecord {
  try {
    const record: unknown = JSON.parse(text);
    if (isRecord(record)) return record;
  } catch {
    // The same error, with the line.
  }
  return decodeTraceRecord(text, line);
}

type Fields = Readonly<Record<string, unknown>>;
const isObject = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value);
const isString = (value: unknown): boolean => typeof value === 'string';
const isNumber = (value: unknown): boolean => typeof value === 'number';
const isListOf = (value: unknown, passes: (item: unknown) => boolean): boolean =>
  Array.isArray(value) && value.every(passes);
const isTyped = (value: unknown): boolean => isObject(value) && isString(value['type']);
const isSeq = (value: unknown): boolean => Number.isSafeInteger(value) && Number(value) >= 0;

/** Accepts only what the schema of the trace accepts, in a tenth of the time. */
function isRecord(value: unknown): value is RawRecord {
  if (!isObject(value)) return false;
  const { kind, seq, t, node, core } = value;
  if (!isSeq(seq) || !isNumber(t) || !isString(node) || !isString(core)) return false;
  const { input, cause, machines, effects } = value;
  return (
    kind === 'step' &&
    isTyped(input) &&
    (cause === null || isSeq(cause)) &&
    isListOf(machines, isMachineStep) &&
    isListOf(effects, isTyped)
  );
}

const isMachineStep = (value: unknown): boolean =>
  isObject(value) &&
  ['machine', 'instance', 'from', 'to'].every((key) => isString(value[key])) &&
  'event' in value &&
  isListOf(value['taken'], isString) &&
  isObject(value['context']) &&
  Array.isArray(value['actions']);
