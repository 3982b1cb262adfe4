/** A run that is open in the page: read from a file, or continued by the simulator. */
import { signal } from '@preact/signals';
import type { TraceEvent, TraceStep } from '@cluster/core';
import type { Fault } from '@cluster/sim';
import type { HandChoice, LabSpec, WatchedRun } from '@cluster/worlds/lab';
import { Moments } from './moments.ts';
import { RunLog } from './run-log.ts';

export interface Forked {
  /** The run that this one equals up to the step `after`. */
  readonly from: OpenRun;
  readonly after: number;
}

/** A part of a run with a name. */
export interface Chapter {
  readonly atMs: number;
  readonly name: string;
}

let opened = 0;

export class OpenRun {
  readonly id = ++opened;
  readonly title: string;
  readonly log: RunLog;
  readonly moments: Moments;
  readonly forked: Forked | null;
  /** The simulated run; null for a run from a file, which cannot be continued. */
  readonly live: WatchedRun | null;
  /** The state of the connections to live nodes, as text; null for any other run. */
  readonly connections = signal<string | null>(null);
  chapters: readonly Chapter[] = [];
  /** Where playing stops once, because all has been shown. */
  playsUntilMs = Infinity;
  /** What is wrong with the file of the trace, e.g. that it is truncated. */
  notice: string | null = null;
  #taken = 0;

  constructor(title: string, source: RunLog | WatchedRun, forked: Forked | null = null) {
    this.title = title;
    this.forked = forked;
    this.live = source instanceof RunLog ? null : source;
    this.log = source instanceof RunLog ? source : new RunLog(source.header);
    this.moments = new Moments(this.log);
    this.#take();
  }

  /** The settings from which the run can be repeated; null when they are not known. */
  get spec(): LabSpec | null {
    return this.live?.spec ?? (this.log.header.run as LabSpec | undefined) ?? null;
  }

  get isOver(): boolean {
    return this.live === null || this.live.isOver;
  }

  /**
   * Lets the simulator continue the run.
   *
   * @param budgetMs the real time that it may take, so that the page stays responsive.
   * @returns whether the run has reached this time, or has ended.
   */
  advance(untilMs: number, budgetMs = Infinity): boolean {
    const { live } = this;
    if (live === null) return true;
    const stopAt = performance.now() + budgetMs;
    while (!live.isOver && live.nowMs < untilMs) {
      live.advance({ steps: stepsAtOnce, untilMs });
      if (performance.now() > stopAt) break;
    }
    this.#take();
    return live.isOver || live.nowMs >= untilMs;
  }

  /** Simulates one event. */
  step(untilMs: number): void {
    this.live?.advance({ steps: 1, untilMs });
    this.#take();
  }

  /** Simulates until a step has happened, and no further, so that a fault can be caused directly after it. */
  advanceToSeq(seq: number): void {
    while (this.#seq < seq && !this.isOver && this.log.endMs < soughtMsMax) this.step(soughtMsMax);
  }

  /** Simulates until an invariant is violated. */
  advanceToBreak(): void {
    this.advance(soughtMsMax);
  }

  /**
   * Throws unless the simulator has repeated this run. That of another release takes other steps with the same seed.
   * @param again the records of the repetition, which are compared up to the step `untilSeq`.
   */
  assertRepeated(again: readonly TraceEvent[], untilSeq = Infinity): void {
    const isCompared = (record: TraceEvent): record is TraceStep =>
      record.kind === 'step' && record.seq <= untilSeq;
    const repeated = again.findLast(isCompared);
    const recorded = this.log.steps[this.log.indexOf(repeated?.seq ?? -1)];
    if (this.live !== null || repeated === undefined || recorded?.seq !== repeated.seq) return;
    if (recorded.t === repeated.t && recorded.node === repeated.node) return;
    throw new Error(
      `This trace cannot be replayed: step ${recorded.seq} differs in this lab's simulator. Use the lab of the release that recorded it.`,
    );
  }

  /** Causes faults now. Later faults of its script are dropped. */
  choose(...choices: readonly (Fault | HandChoice)[]): void {
    for (const choice of choices) this.live?.choose(choice);
    this.#take();
  }

  get #seq(): number {
    return this.log.steps.at(-1)?.seq ?? 0;
  }

  #take(): void {
    const { live } = this;
    if (live === null) return;
    this.log.header = live.header;
    if (live.records.length === this.#taken) return;
    this.log.append(live.records.slice(this.#taken));
    this.#taken = live.records.length;
  }
}

const stepsAtOnce = 32;
/** Limits the search for a step, because the address of a page may name one that never happens. */
const soughtMsMax = 60_000;
