/**
 * Failover beyond the ejection cap. An endpoint whose errors would eject it, but for the cap, is marked as failing. It stays in service,
 * and a pick skips it only while another candidate does clearly better. So dead endpoints get only probes, however many they are, while
 * errors that occur everywhere leave the traffic spread out.
 *
 * Callers' timeouts mark an endpoint too, but never eject it: the deadline may be too short, or the request too large. A timeout counts
 * only if the endpoint usually responds well within that time, and has responded to nothing meanwhile.
 *
 * Endpoints that fail in an outage of the pool keep their sessions even if they are ejected. It is chance which of them are ejected and
 * which recover first, and a session that has moved never moves back.
 *
 * Deviation: Envoy's panic threshold is a share of healthy hosts, so with nine of ten hosts dead, nine of ten requests fail. Here it is
 * the error rate of the best candidate, which tells dead endpoints from an overloaded pool.
 */
import type { BalancerConfig } from '../config.ts';
import { type EndpointTable, healthyMode, isDrained } from './endpoint-table.ts';
import { faded, latencyMinMs } from './observations.ts';
import type { PickView, SlotList } from './strategy.ts';

/** The weight of the newest response in an error rate, and the rate that counts as none. */
const errorAlpha = 0.05;
const errorRateMin = 0.001;
/** If even the best candidate has a higher error rate, it must not get the traffic of the others. */
const panicErrorRate = 0.5;
/** An error streak is put down to chance if it is more likely than this at the error rate of the best candidate. */
const chanceMin = 1e-4;
/** Each probe multiplies the number of picks until the next one. */
const probeBackoff = 4;
/** A pick that excludes an endpoint within this time of its error is the retry of that request. */
const retryWithinMs = 1000;
/** A timeout counts if it is this many times longer than the endpoint's average response; without one, the fastest endpoint's. */
const timeoutTimesMin = 1.5;
/** The weight of the newest response in that average. */
const responseAlpha = 0.1;
/** After an outage, an endpoint has this long to recover, plus the longest ejection. Then its sessions move. */
const recoveryMaxMs = 600_000;

/** The endpoint's recent error rate. */
export function errorRateOf(
  { columns }: EndpointTable,
  slot: number,
  intervalMs: number,
  nowMs: number,
): number {
  return faded(columns.errorRate[slot] as number, columns.errorAtMs[slot] as number, 0, intervalMs, nowMs);
}

/** Whether the endpoint's error rate is too high for it to get the traffic of the others, whether or not it is marked as failing. */
export function mostlyFails(table: EndpointTable, slot: number, { config, nowMs }: PickView): boolean {
  // The rate only decays, so most calls end at the first comparison.
  return (
    (table.columns.errorRate[slot] as number) > panicErrorRate &&
    errorRateOf(table, slot, config.ejection.intervalMs, nowMs) > panicErrorRate
  );
}

/** All its state is in the columns of the table. */
export class Failover {
  readonly #table: EndpointTable;
  readonly #config: BalancerConfig['ejection'];

  constructor(table: EndpointTable, config: BalancerConfig['ejection']) {
    this.#table = table;
    this.#config = config;
  }

  isFailing(slot: number): boolean {
    return this.#table.columns.failing[slot] !== 0;
  }

  /** Whether it is marked only for a test of its errors, which schedules its probes (see `ErrorAttribution`). */
  isTested(slot: number): boolean {
    return this.isFailing(slot) && this.#table.columns.isTested[slot] === 1;
  }

  /** Whether each of these endpoints has enough consecutive errors for an ejection, or as many timeouts. */
  allFail({ list, count }: SlotList): boolean {
    for (let i = 0; i < count; i++) if (!this.#hasStreak(list[i] as number)) return false;
    return true;
  }

  /** Whether one of these endpoints is in service, and neither marked as failing nor about to be. */
  hasHealthy(slots: SlotList): boolean {
    const { mode } = this.#table.columns;
    return slots
      .slots()
      .some((slot) => mode[slot] === healthyMode && !this.isFailing(slot) && !this.#hasStreak(slot));
  }

  /** Like `allFail`, but callers' timeouts do not count. */
  allFailWithErrors({ list, count }: SlotList): boolean {
    for (let i = 0; i < count; i++) if (!this.#hasErrorStreak(list[i] as number)) return false;
    return true;
  }

  /** Whether the endpoint failed in an outage of the pool, so that its ejection does not move its sessions. */
  keepsSessions(slot: number, nowMs: number): boolean {
    return nowMs < (this.#table.columns.keepsSessionsUntilMs[slot] as number);
  }

  /**
   * Call it when an endpoint has failed repeatedly, before it is ejected. The pool has an outage if the last request also failed at half
   * of the other endpoints or more. Waiting for their streaks would miss the start of every outage, and all of a short one.
   */
  detectOutage(slot: number, nowMs: number): void {
    const { keepsSessionsUntilMs, mode, recoveredAtMs } = this.#table.columns;
    const { intervalMs, maxMs } = this.#config;
    // For one interval after its recovery, the errors of the outage can still eject it as an outlier. A later failure is its own.
    const recoveredAt = recoveredAtMs[slot] as number;
    if (mode[slot] === healthyMode && recoveredAt !== 0 && nowMs - recoveredAt > intervalMs)
      keepsSessionsUntilMs[slot] = 0;
    const others = [...this.#table.slots()].filter((other) => other !== slot && !isDrained(mode[other]));
    const failed = others.filter((other) => this.#streak(other) > 0);
    if (failed.length === 0 || 2 * failed.length < others.length) return;
    for (const one of [slot, ...failed]) {
      keepsSessionsUntilMs[one] = nowMs + recoveryMaxMs + maxMs;
      recoveredAtMs[one] = 0;
    }
  }

  /** @param isOutlier by its error rate. Some of its requests succeed, so at first a success does not clear the mark. */
  mark(slot: number, isOutlier: boolean, nowMs: number): void {
    if (this.isFailing(slot)) return;
    this.#table.columns.isTested[slot] = 0;
    this.#table.columns.outlierUntilMs[slot] = isOutlier ? nowMs + this.#config.baseMs : 0;
    this.#backOff(slot, nowMs);
  }

  observeError(slot: number, nowMs: number): void {
    const { errorStreak, errorStreakAtMs, unretried } = this.#table.columns;
    if (errorStreak[slot] === 0) errorStreakAtMs[slot] = nowMs;
    errorStreak[slot] = (errorStreak[slot] as number) + 1;
    this.#raiseErrorRate(slot, nowMs);
    unretried[slot] = (unretried[slot] as number) + 1;
  }

  /** Records that a caller's deadline has ended a request. @returns whether the endpoint seems frozen. */
  observeTimeout(slot: number, tookMs: number, openedAtMs: number, nowMs: number): boolean {
    const { respondedAtMs, responseMs, timeoutStreak } = this.#table.columns;
    if (responseMs[slot] !== 0 && (respondedAtMs[slot] as number) > openedAtMs) return false;
    if (tookMs < timeoutTimesMin * (responseMs[slot] || this.#fastestMs())) return false;
    this.#raiseErrorRate(slot, nowMs);
    timeoutStreak[slot] = (timeoutStreak[slot] as number) + 1;
    return timeoutStreak[slot] >= this.#config.consecutiveErrors;
  }

  #fastestMs(): number {
    const { responseMs } = this.#table.columns;
    let fastestMs = Infinity;
    for (const slot of this.#table.slots()) fastestMs = Math.min(fastestMs, responseMs[slot] || Infinity);
    return fastestMs;
  }

  #raiseErrorRate(slot: number, nowMs: number): void {
    const { errorRate, errorAtMs, unretried } = this.#table.columns;
    errorRate[slot] = errorAlpha + (1 - errorAlpha) * this.#errorRate(slot, nowMs);
    unretried[slot] = this.#unretried(slot, nowMs);
    errorAtMs[slot] = nowMs;
  }

  /** Records a successful response, or the first byte of a stream. */
  observeResponse(slot: number, tookMs: number, nowMs: number): void {
    const { respondedAtMs, responseMs, timeoutStreak } = this.#table.columns;
    const beforeMs = responseMs[slot] as number;
    const sampleMs = Math.max(latencyMinMs, tookMs);
    responseMs[slot] = beforeMs === 0 ? sampleMs : beforeMs + responseAlpha * (sampleMs - beforeMs);
    respondedAtMs[slot] = nowMs;
    timeoutStreak[slot] = 0;
  }

  /** @returns whether it has cleared a mark. */
  observeSuccess(slot: number, nowMs: number): boolean {
    // Called for every response, so it is small enough to be inlined.
    const { errorRate, errorStreak, failing } = this.#table.columns;
    return (
      (errorRate[slot] !== 0 || errorStreak[slot] !== 0 || failing[slot] !== 0) && this.#recover(slot, nowMs)
    );
  }

  #recover(slot: number, nowMs: number): boolean {
    const { errorRate, errorStreak, failing, outlierUntilMs, recoveredAtMs } = this.#table.columns;
    const rate = errorRate[slot] as number;
    const endsOutage = this.#hasStreak(slot) && this.#allInServiceFail();
    const recovers =
      this.isFailing(slot) && !this.isTested(slot) && nowMs >= (outlierUntilMs[slot] as number);
    errorRate[slot] = rate < errorRateMin ? 0 : (1 - errorAlpha) * rate;
    errorStreak[slot] = 0;
    if (recoveredAtMs[slot] === 0) recoveredAtMs[slot] = nowMs;
    // Endpoints that failed together probably recover together: the first to respond must not get every request and session.
    if (endsOutage) failing.fill(0);
    if (recovers) failing[slot] = 0;
    return endsOutage || recovers;
  }

  /**
   * The endpoint whose error a pick retries; -1 for a first attempt. An exclusion alone is not a retry: a caller may exclude an endpoint
   * from all its picks, and would then never probe the others.
   */
  retriedBy(exclude: readonly string[], nowMs: number): number {
    for (let i = exclude.length - 1; i >= 0; i--) {
      const slot = this.#table.slotOf(exclude[i] as string);
      if (slot !== undefined && this.#unretried(slot, nowMs) > 0) return slot;
    }
    return -1;
  }

  countRetry(slot: number): void {
    const { unretried } = this.#table.columns;
    unretried[slot] = (unretried[slot] as number) - 1;
  }

  /** Removes the candidates that do clearly worse than the best one. @returns false, and removes none, if the best one mostly fails too. */
  skipFailing(candidates: SlotList, nowMs: number): boolean {
    const { mode } = this.#table.columns;
    let best = 1;
    for (const slot of candidates.slots())
      if (!this.#hasStreak(slot)) best = Math.min(best, this.#errorRate(slot, nowMs));
    if (best > panicErrorRate) return false;
    candidates.prefer((slot) => {
      if (mode[slot] === healthyMode && !this.isFailing(slot)) return true;
      if (this.isTested(slot)) return false;
      return this.#hasStreak(slot)
        ? best ** this.#streak(slot) > chanceMin
        : this.#errorRate(slot, nowMs) <= 2 * best;
    });
    return true;
  }

  /** If every candidate has a streak, those with only callers' timeouts may be healthy, so the ones marked for errors are removed. */
  narrowForPanic(candidates: SlotList): void {
    if (this.allFail(candidates))
      candidates.prefer((slot) => !this.isFailing(slot) || !this.#hasErrorStreak(slot));
  }

  /** A request has few retries, so one error is reason enough for them to avoid an endpoint. */
  narrowForRetry(candidates: SlotList): void {
    candidates.prefer((slot) => !this.#hasStreak(slot));
    candidates.prefer((slot) => this.#streak(slot) === 0);
  }

  /**
   * A probe is due after a number of picks, so that a busy balancer soon corrects a false alarm, or else after the ejection time.
   * @param isPanic then only the time counts, because the endpoint gets its share of the requests.
   */
  isProbeDue(slot: number, isPanic: boolean, nowMs: number): boolean {
    const { outlierUntilMs, probe, probeAtMs, probeInPicks } = this.#table.columns;
    if (probe[slot] !== 0 || nowMs < (outlierUntilMs[slot] as number)) return false;
    return (
      this.isTested(slot) ||
      nowMs >= (probeAtMs[slot] as number) ||
      (!isPanic && (probeInPicks[slot] as number) <= 0)
    );
  }

  /** Counts a pick that had these failing candidates. @param probed the one that it probes, or -1. */
  countPick({ list, count }: SlotList, probed: number, nowMs: number): void {
    const { probeInPicks } = this.#table.columns;
    for (let i = 0; i < count; i++) {
      const slot = list[i] as number;
      if (this.isTested(slot)) continue;
      if (slot === probed) this.#backOff(slot, nowMs);
      else probeInPicks[slot] = (probeInPicks[slot] as number) - 1;
    }
  }

  #backOff(slot: number, nowMs: number): void {
    const { failing, probeAtMs, probeInPicks } = this.#table.columns;
    const probes = failing[slot] as number;
    failing[slot] = probes + 1;
    probeInPicks[slot] = Math.min(this.#table.size * probeBackoff ** probes, Number.MAX_SAFE_INTEGER);
    probeAtMs[slot] = nowMs + Math.min((probes + 1) * this.#config.baseMs, this.#config.maxMs);
  }

  #streak(slot: number): number {
    const { errorStreak, timeoutStreak } = this.#table.columns;
    return Math.max(errorStreak[slot] as number, timeoutStreak[slot] as number);
  }

  #hasStreak(slot: number): boolean {
    return this.#streak(slot) >= this.#config.consecutiveErrors;
  }

  #hasErrorStreak(slot: number): boolean {
    return (this.#table.columns.errorStreak[slot] as number) >= this.#config.consecutiveErrors;
  }

  #allInServiceFail(): boolean {
    for (const slot of this.#table.slots())
      if (this.#table.columns.mode[slot] === healthyMode && !this.#hasStreak(slot)) return false;
    return true;
  }

  #errorRate(slot: number, nowMs: number): number {
    return errorRateOf(this.#table, slot, this.#config.intervalMs, nowMs);
  }

  #unretried(slot: number, nowMs: number): number {
    const { errorAtMs, unretried } = this.#table.columns;
    return nowMs - (errorAtMs[slot] as number) <= retryWithinMs ? (unretried[slot] as number) : 0;
  }
}
