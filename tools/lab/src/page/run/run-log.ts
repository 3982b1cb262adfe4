/**
 * The records of a run: its steps and messages in order, and which step has caused which. Records are only added, never removed.
 */
import type {
  TraceCheckpoint,
  TraceEvent,
  TraceFate,
  TraceHeader,
  TraceMessage,
  TraceStep,
} from '@cluster/core';
import { type MachineDefinition, nodeCore } from '@cluster/core/internal';
import type { TraceBreak } from '@cluster/core/support';
import { type Gap, missedBy } from './gaps.ts';
import { Groups } from './groups.ts';
import { MemberNames } from './member-names.ts';
import { messageKindOf } from './message-kind.ts';
import { type Status, StatusHistory } from './status.ts';

/** A message and what became of it. */
export interface Sent {
  readonly id: number;
  readonly from: string;
  readonly to: string;
  readonly about: string;
  readonly via: string;
  readonly bytes: number;
  readonly sentAt: number;
  /** The index of the step that sent it; -1: none. */
  readonly by: number;
  readonly fates: Fate[];
}

export interface Fate {
  readonly fate: TraceFate['fate'];
  readonly at: number;
  readonly why: string;
  /** The index of the step that the message caused; -1: none. */
  readonly step: number;
}

/** The kind of a message when the trace does not tell it. */
export const unnamed = 'message';

// No run lasts this long, so a larger time is a wall-clock time since 1970.
const wallClockMsMin = 1e11;

// Messages that take longer than this are drawn only near their departure, and not for the whole time.
const longestFlightShownMs = 5000;

/** Sorts n2 before n10. */
const byName = new Intl.Collator('en', { numeric: true });

export class RunLog {
  header: TraceHeader;
  readonly steps: TraceStep[] = [];
  readonly #times: number[] = [];
  /** The wall-clock time at which the trace begins. Times are shown relative to it. */
  originMs = 0;
  readonly messages: Sent[] = [];
  /** The steps in which the world did something to a node or to the network. */
  readonly happenings: number[] = [];
  /** The nodes sorted by name, without clients, which have no core. A single server keeps its clients. */
  nodes: readonly string[] = [];
  /** By step (-1: before the first): the checkpoints after it that start a core, or are its first in a trace that begins later. */
  readonly begins = new Map<number, TraceCheckpoint[]>();
  /** The checkpoints of live nodes, from which the simulator can continue. */
  readonly states: TraceCheckpoint[] = [];
  /** By node: the last step of its cores. */
  readonly lastOf = new Map<string, number>();
  /** The periods that cannot be stepped through, in order. */
  readonly gaps: Gap[] = [];
  readonly groups = new Groups();
  readonly members = new MemberNames();
  readonly #bySeq = new ByNumber<number>();
  readonly #byId = new ByNumber<Sent>();
  readonly #ledTo = new ByNumber<number[]>();
  /** By message: the steps that it caused. */
  readonly #causedBy = new ByNumber<number[]>();
  /** By step: the step that sent its message, if the trace names no cause. */
  readonly #senders = new ByNumber<number>();
  readonly #inferred = new Map<number, Sent>();
  readonly #inferredById = new Map<number, Sent>();
  /** By node: whether it has a core. */
  readonly #known = new Map<string, boolean>();
  readonly #checkpointed = new Set<string>();
  /** By Raft group: the statuses of each node, and how many steps they include. */
  readonly #statuses = new Map<string, { steps: number; readonly byNode: Map<string, StatusHistory> }>();
  /** By machine ID: its definitions, each with the step that carries it. */
  readonly #definitions = new Map<string, (readonly [index: number, MachineDefinition])[]>();
  #longestFlightMs = 1;
  readonly #flights = new Mean();
  #hasMessages = false;

  constructor(header: TraceHeader) {
    this.header = header;
  }

  get length(): number {
    return this.steps.length;
  }

  get broke(): TraceBreak | undefined {
    return this.header.broke;
  }

  /** Whether its steps were recorded by real processes, and not simulated. */
  get isReal(): boolean {
    return this.header.seed === undefined && this.header.run === undefined && this.steps[0]?.at !== undefined;
  }

  /** Whether nothing can change any more that a drawing shows of this step and those before it, as far as is known. */
  isFinishedAt(index: number): boolean {
    return this.endMs > this.timeAt(index) + Math.min(this.#longestFlightMs, longestFlightShownMs);
  }

  /** How long a message takes on average. */
  get flightMs(): number {
    return this.#flights.value;
  }

  /** When the last step happened. */
  get endMs(): number {
    return this.#times.at(-1) ?? 0;
  }

  /**
   * The time of a step, by the clock that all nodes share. Old traces have only the clock of each node. There, a step
   * that seems to be earlier than the one before it gets the time of that one.
   */
  timeAt(index: number): number {
    return this.#times[index] ?? 0;
  }

  /** Adds records. @param records those of whole events: within an event they need not be in order. */
  append(records: readonly TraceEvent[]): void {
    this.#hasMessages ||= records.some(({ kind }) => kind === 'message');
    // Where one core calls another within a step, the inner step is written first.
    const steps = records.filter((record) => record.kind === 'step').toSorted((a, b) => a.seq - b.seq);
    for (const step of steps) this.#addStep(step);
    // A message is written before the step that sends it.
    for (const record of records) if (record.kind === 'message') this.#addMessage(record);
    for (const record of records) {
      if (record.kind === 'fate') this.#settle(record);
      if (record.kind !== 'checkpoint') continue;
      if (record.core === nodeCore) this.states.push(record);
      else this.#begin(record);
    }
  }

  /** The step of a number, or the last one before it; -1 before the first. */
  indexOf(seq: number): number {
    const exact = this.#bySeq.get(seq);
    if (exact !== undefined) return exact;
    return lastNotAfter(this.steps, seq, (step) => step.seq);
  }

  /** The last step at or before a time; -1 before the first. */
  indexAt(ms: number): number {
    return lastNotAfter(this.#times, ms, (time) => time);
  }

  /** The step that produced the input of this one; -1 when the cause came from outside, or is not in the trace. */
  causeOf(index: number): number {
    const cause = this.steps[index]?.cause ?? null;
    return cause === null ? (this.#senders.get(index) ?? -1) : (this.#bySeq.get(cause) ?? -1);
  }

  /** The steps that this one caused. */
  ledTo(index: number): readonly number[] {
    const seq = this.steps[index]?.seq ?? -1;
    return (this.#bySeq.get(seq) === index ? this.#ledTo.get(seq) : undefined) ?? [];
  }

  messageOf(index: number): Sent | undefined {
    return this.#byId.get(this.steps[index]?.message ?? 0) ?? this.#inferred.get(index);
  }

  message(id: number): Sent | undefined {
    return this.#byId.get(id) ?? this.#inferredById.get(id);
  }

  /** Messages that may be in flight at a time, the latest first. */
  *around(fromMs: number, toMs: number): Generator<Sent> {
    const longest = Math.min(this.#longestFlightMs, longestFlightShownMs);
    for (let at = lastNotAfter(this.messages, toMs, (sent) => sent.sentAt); at >= 0; at--) {
      const sent = this.messages[at] as Sent;
      if (sent.sentAt < fromMs - longest) return;
      yield sent;
    }
  }

  /** The statuses of a node in the selected Raft group, each with the step at which it begins. */
  statusesOf(node: string): readonly Status[] {
    const group = this.groups.selected;
    // What is hidden changes when a second group appears.
    const key = `${group} ${this.groups.areSeveral}`;
    const known = this.#statuses.get(key) ?? { steps: 0, byNode: new Map<string, StatusHistory>() };
    this.#statuses.set(key, known);
    for (; known.steps < this.length; known.steps++) {
      const step = this.steps[known.steps] as TraceStep;
      if (this.groups.hides(step.core, group)) continue;
      if (!known.byNode.has(step.node)) known.byNode.set(step.node, new StatusHistory(group));
      known.byNode.get(step.node)?.add(step, known.steps);
    }
    return known.byNode.get(node)?.changes ?? [];
  }

  /** The status of a node after a step. Before its first step, a simulated node is down, and nothing is known of a real one. */
  statusAt(node: string, index: number): Status {
    const status = this.statusesOf(node).findLast((one) => one.index <= index);
    return status ?? { index: -1, status: this.isReal ? 'silent' : 'down' };
  }

  /** The definition of a machine as a node ran it at a step; undefined in a trace of 0.3 or earlier. */
  definitionAt(node: string, machine: string, index: number): MachineDefinition | undefined {
    const all = this.#definitions.get(machine) ?? [];
    return (all.findLast(([at]) => at <= index && this.steps[at]?.node === node) ?? all[0])?.[1];
  }

  #addStep(step: TraceStep): void {
    const index = this.steps.push(step) - 1;
    const ms = step.at ?? step.t;
    if (index === 0 && ms > wallClockMsMin) this.originMs = ms;
    this.#times.push(Math.max(this.endMs, ms - this.originMs));
    // A step about missing data has the number of the step before it.
    if (this.#bySeq.get(step.seq) === undefined) this.#bySeq.set(step.seq, index);
    for (const definition of step.definitions ?? [])
      put(this.#definitions, definition.id, [index, definition]);
    if (step.node !== '') this.#addNode(step.node, step.core !== 'world');
    this.groups.add(step.core, step.view);
    if (step.at !== undefined) this.members.add(step);
    const until = missedBy(step)?.until;
    if (until !== undefined)
      this.gaps.push({ node: step.node, index, fromMs: this.endMs, toMs: until - this.originMs });
    else if (step.core === 'world') this.happenings.push(index);
    else this.lastOf.set(step.node, index);
    if (step.message !== undefined) put(this.#causedBy, step.message, index);
    if (step.cause === null) return;
    put(this.#ledTo, step.cause, index);
    if (!this.#hasMessages) this.#infer(step, index);
  }

  #addNode(node: string, hasCore: boolean): void {
    if (this.#known.get(node) === true || this.#known.get(node) === hasCore) return;
    this.#known.set(node, hasCore);
    const withCores = [...this.#known].filter(([, has]) => has);
    this.nodes = (withCores.length < 2 ? [...this.#known] : withCores)
      .map(([name]) => name)
      .toSorted(byName.compare);
  }

  #begin(checkpoint: TraceCheckpoint): void {
    const key = `${checkpoint.node}\n${checkpoint.core}`;
    if (!checkpoint.begins && this.#checkpointed.has(key)) return;
    this.#checkpointed.add(key);
    this.groups.add(checkpoint.core, checkpoint.view);
    put(this.begins, this.indexOf(checkpoint.seq), checkpoint);
  }

  #addMessage({ id, node, to, about = unnamed, via, bytes, t, cause }: TraceMessage): void {
    const by = cause === null ? this.#stepAt(node, t) : (this.#bySeq.get(cause) ?? -1);
    const sent: Sent = { id, from: node, to, about, via, bytes, sentAt: t, by, fates: [] };
    this.#byId.set(id, sent);
    this.messages.push(sent);
  }

  /**
   * The step of a node at a time. It sent the messages of that moment, even if the trace does not name it because a
   * callback was between them.
   */
  #stepAt(node: string, ms: number): number {
    for (let at = this.indexAt(ms); at >= 0 && this.timeAt(at) === ms; at--)
      if (this.steps[at]?.node === node && this.steps[at]?.core !== 'world') return at;
    return -1;
  }

  #settle({ message, fate, t, why = '' }: TraceFate): void {
    const sent = this.#byId.get(message);
    if (sent === undefined) return;
    const copies = sent.fates.filter((one) => one.fate === 'delivered').length;
    const step = fate === 'delivered' ? (this.#causedBy.get(message)?.[copies] ?? -1) : -1;
    sent.fates.push({ fate, at: t, why, step });
    if (fate !== 'delivered') return;
    this.#flights.add(t - sent.sentAt);
    if (step !== -1 && sent.by !== -1 && this.steps[step]?.cause === null) {
      this.#senders.set(step, sent.by);
      put(this.#ledTo, this.steps[sent.by]?.seq ?? 0, step);
    }
    this.#longestFlightMs = Math.max(this.#longestFlightMs, t - sent.sentAt);
  }

  /** Adds a message in a trace that records none: when a step at one node caused a step at another, there must have been one. */
  #infer(step: TraceStep, index: number): void {
    const by = this.causeOf(index);
    const cause = this.steps[by];
    if (cause === undefined || cause.node === step.node || cause.node === '' || step.node === '') return;
    const sent: Sent = {
      id: -1 - this.messages.length,
      from: cause.node,
      to: step.node,
      about: messageKindOf(step.input) ?? step.input.type.toLowerCase().replaceAll('_', ' '),
      via: 'message',
      bytes: 0,
      sentAt: this.timeAt(by),
      by,
      fates: [{ fate: 'delivered', at: this.timeAt(index), why: '', step: index }],
    };
    // Messages are found in the order of their arrival, but stored in the order of their departure.
    this.messages.splice(lastNotAfter(this.messages, sent.sentAt, (one) => one.sentAt) + 1, 0, sent);
    this.#inferredById.set(sent.id, sent);
    this.#inferred.set(index, sent);
    this.#flights.add(this.timeAt(index) - sent.sentAt);
    this.#longestFlightMs = Math.max(this.#longestFlightMs, this.timeAt(index) - sent.sentAt);
  }
}

/** A map for the numbers of steps and of messages. They follow one another, so a list takes a fraction of the time. */
class ByNumber<T> {
  readonly #items: T[] = [];

  get(number: number): T | undefined {
    return this.#items[number];
  }

  set(number: number, item: T): void {
    this.#items[number] = item;
  }
}

function put<K, T>(
  lists: { get(key: K): T[] | undefined; set(key: K, list: T[]): unknown },
  key: K,
  item: T,
): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [item]);
  else list.push(item);
}

class Mean {
  #sum = 0;
  #count = 0;

  add(value: number): void {
    this.#sum += value;
    this.#count++;
  }

  get value(): number {
    return this.#count === 0 ? 1 : this.#sum / this.#count;
  }
}

/** The last of a sorted list whose key is not above a value; -1 when there is none. */
export function lastNotAfter<T>(list: readonly T[], value: number, keyOf: (item: T) => number): number {
  let [low, high] = [0, list.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (keyOf(list[middle] as T) <= value) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}
