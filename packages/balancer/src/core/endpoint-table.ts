/**
 * A router's endpoint statistics, in columns: a pick scans every endpoint, and a thousand contiguous numbers are read in the time
 * that fifty objects take. An endpoint keeps its slot for as long as it is listed; a free slot is reused.
 */
import type { BalancerConfig } from '../config.ts';
import { type EndpointInput, type EndpointMode, type EndpointStatus, tierOf } from './endpoint.ts';

const modes: readonly EndpointMode[] = ['healthy', 'ejected', 'probing', 'draining', 'ejected'];
/** The codes in the column `mode`. */
export const healthyMode = 0;
export const probingMode = 2;
export const drainingMode = 3;
/** Shown as `ejected`. */
const ejectedWhileDrainingMode = 4;

/** A drained endpoint is not even a last resort, and does not count towards the limit on ejections. */
export const isDrained = (mode: number | undefined): boolean =>
  mode === drainingMode || mode === ejectedWhileDrainingMode;

const columnNames = [
  'weight',
  'tier',
  /** A random rank within the tier. It decides which endpoints a router uses when it uses only a part of them. */
  'rank',
  'mode',
  /** This router's open routes. */
  'inFlight',
  /** Average of the reported queue depths, by how much the newest response exceeded it, and when that arrived. NaN = unknown. */
  'queue',
  'queueNews',
  'queueAtMs',
  /** Requests in flight there, queued or not: the average, and by how much the newest response exceeded it. */
  'underWay',
  'underWayNews',
  'utilization',
  'utilizationAtMs',
  /** Number of reports. `isGossip` is 1 when the last one did not come with a response. */
  'reports',
  'isGossip',
  /**
   * Average latency, when it was updated, and whether the endpoint has responded to this router. The effect of one response is
   * bounded.
   */
  'latencyMs',
  /** The plain average of the same responses, for display. */
  'plainLatencyMs',
  'latencyAtMs',
  'hasAnswered',
  /** Consecutive round trips measured since its latency was unknown, up to the end of the warm-up; and when the last one ended. */
  'roundTrips',
  'roundTripAtMs',
  /** Fraction of its recent responses that were late (see `Hedging`), and when it was updated. */
  'lateShare',
  'lateAtMs',
  /** Consecutive errors, and when the first of them arrived. */
  'errorStreak',
  'errorStreakAtMs',
  /** A bit for each kind of error that it has returned, and the kind for which it was last ejected (see `ErrorAttribution`). */
  'errorKinds',
  'faultKind',
  /** 1 while it is failing only for a test of its errors; and the requests and errors on both sides of its tests. */
  'isTested',
  'probes',
  'probeErrors',
  'uniqueProbeErrors',
  'diverted',
  'divertedErrors',
  /** Fraction of its recent responses that were errors, the time of the last error, and the recent errors that no pick has retried. */
  'errorRate',
  'errorAtMs',
  'unretried',
  /** The average latency of its successful responses alone (0 = unknown), and when the last one arrived. */
  'responseMs',
  'respondedAtMs',
  /** Callers' timeouts since then that count against it (see `Failover`). */
  'timeoutStreak',
  /** 0 unless it is marked as failing (see `Failover`); then 1 plus the number of its probes. */
  'failing',
  /** While it is failing: when its next probe is due, by time and by picks, and until when an outlier keeps the mark. */
  'probeAtMs',
  'probeInPicks',
  'outlierUntilMs',
  /** After an outage of the pool: until when an ejection leaves it its sessions, and its first success since (0 = none yet). */
  'keepsSessionsUntilMs',
  'recoveredAtMs',
  /** Since the last comparison of the endpoints: outcomes, errors without a response among them, and the sum of the latencies. */
  'answers',
  'errors',
  'latencySumMs',
  /** Factor on the cost of the endpoint because of its path; 1 = none. */
  'pathCost',
  /** Consecutive ejections, and since when it has been healthy. */
  'ejections',
  'healthySinceMs',
  /** Until then this router sends fewer queries to a new endpoint. */
  'warmAtMs',
  /** The slot of the probe's route, counted from 1; 0 = no probe is in flight. */
  'probe',
  /** Until when urgent requests leave its due probe to others (see `ProbeDeferral`); 0 = none has yet. */
  'probeDeferredUntilMs',
  /** When it was last chosen by round-robin, counted in choices. */
  'turn',
  /** Its balance in weighted round-robin. */
  'credit',
  /** The pick that last considered it, so that a name given twice counts once. */
  'seenBy',
  /** The last pick that preferred this endpoint. */
  'preferred',
  // Computed from the other columns by the adaptive strategy: see there.
  'restingQueue',
  'factor',
] as const;

type ColumnName = (typeof columnNames)[number];
export type Columns = Record<ColumnName, Float64Array>;

const makeColumns = (size: number): Columns =>
  Object.fromEntries(columnNames.map((name) => [name, new Float64Array(size)])) as Columns;

/** The best known statistics of any endpoint, and when they were looked up. */
export interface Best {
  queue: number;
  latencyMs: number;
  utilization: number;
  atMs: number;
}

export interface EndpointTableCheckpoint {
  /** In the order they were listed. */
  readonly slots: readonly (readonly [nodeId: string, slot: number])[];
  readonly free: readonly number[];
  readonly best: Best;
  readonly columns: Readonly<Record<ColumnName, readonly number[]>>;
}

export class EndpointTable {
  /** Replaced when the table grows: reread it in every function. */
  columns: Columns = makeColumns(16);
  /** The value in the column `preferred` that marks the endpoints which the current query prefers; 0: none. */
  preferredMark = 0;
  readonly best: Best = { queue: 0, latencyMs: 1, utilization: 0, atMs: -Infinity };
  readonly #slots = new Map<string, number>();
  readonly #names: string[] = [];
  readonly #free: number[] = [];

  get size(): number {
    return this.#slots.size;
  }

  /** In the order they were listed. */
  slots(): Iterable<number> {
    return this.#slots.values();
  }

  slotOf(nodeId: string): number | undefined {
    return this.#slots.get(nodeId);
  }

  nameOf(slot: number): string {
    return this.#names[slot] as string;
  }

  /** @param warmAtMs until when the endpoint gets fewer queries. */
  add(input: EndpointInput, nowMs: number, config: BalancerConfig, warmAtMs: number = nowMs): number {
    const slot = this.#free.pop() ?? this.#names.length;
    if (slot >= this.columns.weight.length) this.#grow();
    this.#slots.set(input.nodeId, slot);
    this.#names[slot] = input.nodeId;
    const { columns } = this;
    for (const name of columnNames) columns[name][slot] = 0;
    columns.pathCost[slot] = 1;
    columns.queue[slot] = Number.NaN;
    columns.utilization[slot] = Number.NaN;
    this.forgetLatency(slot);
    columns.healthySinceMs[slot] = nowMs;
    columns.warmAtMs[slot] = warmAtMs;
    this.describe(slot, input, config);
    return slot;
  }

  /** Sets the weight and the distance of an endpoint, as its owner describes it. */
  describe(slot: number, input: EndpointInput, config: BalancerConfig): void {
    this.columns.weight[slot] = input.weight ?? 1;
    this.columns.tier[slot] = tierOf(input, config);
  }

  forgetLatency(slot: number): void {
    this.columns.latencyMs[slot] = this.columns.plainLatencyMs[slot] = Number.NaN;
    this.columns.roundTrips[slot] = 0;
  }

  remove(slot: number): void {
    this.#slots.delete(this.nameOf(slot));
    this.#names[slot] = '';
    this.#free.push(slot);
  }

  /** Whether the query being routed prefers this endpoint, or has no preference. */
  isPreferred(slot: number): boolean {
    return this.preferredMark === 0 || this.columns.preferred[slot] === this.preferredMark;
  }

  setMode(slot: number, mode: EndpointMode | 'ejectedWhileDraining'): void {
    this.columns.mode[slot] =
      mode === 'ejectedWhileDraining' ? ejectedWhileDrainingMode : modes.indexOf(mode);
    if (mode !== 'healthy') this.columns.failing[slot] = 0;
  }

  modeOf(slot: number): EndpointMode {
    return modes[this.columns.mode[slot] as number] as EndpointMode;
  }

  statusOf(slot: number): EndpointStatus {
    const at = (name: ColumnName): number => this.columns[name][slot] as number;
    const ifKnown = (name: ColumnName): number | null => (Number.isNaN(at(name)) ? null : at(name));
    return {
      nodeId: this.nameOf(slot),
      state: this.modeOf(slot),
      weight: at('weight'),
      inFlight: at('inFlight'),
      latencyMs: ifKnown('plainLatencyMs'),
      queueDepth: ifKnown('queue'),
      utilization: ifKnown('utilization'),
      errorStreak: at('errorStreak'),
      ejections: at('ejections'),
    };
  }

  checkpoint(): EndpointTableCheckpoint {
    const size = this.#names.length;
    const columns = Object.fromEntries(
      columnNames.map((name) => [name, Array.from(this.columns[name].subarray(0, size))]),
    ) as Record<ColumnName, number[]>;
    return { slots: [...this.#slots], free: [...this.#free], best: { ...this.best }, columns };
  }

  restore({ slots, free, best, columns }: EndpointTableCheckpoint): void {
    Object.assign(this.best, best);
    const size = columns.weight.length;
    this.columns = makeColumns(Math.max(16, 2 ** Math.ceil(Math.log2(size + 1))));
    for (const name of columnNames) this.columns[name].set(columns[name]);
    this.#names.length = 0;
    for (let slot = 0; slot < size; slot++) this.#names.push('');
    this.#slots.clear();
    for (const [nodeId, slot] of slots) {
      this.#slots.set(nodeId, slot);
      this.#names[slot] = nodeId;
    }
    this.#free.splice(0, Infinity, ...free);
  }

  #grow(): void {
    const larger = makeColumns(this.columns.weight.length * 2);
    for (const name of columnNames) larger[name].set(this.columns[name]);
    this.columns = larger;
  }
}
