/**
 * Decides whether error responses are the fault of an endpoint or of its requests, by comparing its error rate with that of the others.
 *
 * The rates of ordinary traffic only raise a suspicion: a sticky session, a key, a burst or a periodic pattern can take all bad requests
 * to one endpoint. So an A/B test follows. The endpoint is marked as failing (see `Failover`), and each request that it could get is
 * either a probe of it or diverted to the others, at random. Bad requests then fail equally often on both sides. The endpoint is
 * ejected if the probes fail significantly more often (a G-test), by the same limits as for other errors.
 *
 * Rejected: exempting all errors of handlers, as Envoy exempts a 404. A node whose database is broken would never be ejected.
 */
import type { Prng } from '@cluster/core';
import type { BalancerConfig } from '../config.ts';
import type { EjectionCause } from './endpoint.machine.ts';
import { type EndpointTable, healthyMode } from './endpoint-table.ts';
import { errorRateOf } from './failover.ts';
import { errorShareMax, responsesMin } from './outliers.ts';

/** One in this many requests is a probe. */
const probeEvery = 3;
/** The log-likelihood ratio that ejects an endpoint. Chance reaches it in about one of a million tests. */
const evidenceMin = 14;
/** Enough for consecutive errors of a kind that no other endpoint has returned: a bad request misleads only until it is diverted once. */
const uniqueEvidenceMin = 6;
/** With this many errors of diverted requests, the endpoint's error rate is explained, and starts no further test. */
const explainingErrors = 5;

interface Sample {
  readonly errors: number;
  readonly count: number;
}

const shareOf = ({ errors, count }: Sample): number => (count === 0 ? 0 : errors / count);

function logLikelihood({ errors, count }: Sample): number {
  const term = (some: number): number => (some === 0 ? 0 : some * Math.log(some / count));
  return term(errors) + term(count - errors);
}

/** The log-likelihood ratio of "the first sample has the higher error rate" to "both have the same". */
const evidenceOf = (a: Sample, b: Sample): number =>
  shareOf(a) <= shareOf(b)
    ? 0
    : logLikelihood(a) +
      logLikelihood(b) -
      logLikelihood({ errors: a.errors + b.errors, count: a.count + b.count });

/** All its state is in the columns of the table. */
export class ErrorAttribution {
  readonly #table: EndpointTable;
  readonly #config: BalancerConfig['ejection'];
  readonly #prng: Prng;

  constructor(table: EndpointTable, config: BalancerConfig['ejection'], prng: Prng) {
    this.#table = table;
    this.#config = config;
    this.#prng = prng;
  }

  /** Records an error response of an endpoint in service. */
  observeKind(slot: number, kind: number): void {
    const { errorKinds } = this.#table.columns;
    errorKinds[slot] = (errorKinds[slot] as number) | kind;
  }

  /** Whether an endpoint that has just returned this kind of error needs a test. */
  isSuspect(slot: number, kind: number, nowMs: number): boolean {
    if (this.#hasStreak(slot)) return true;
    const { divertedErrors, mode } = this.#table.columns;
    const rateOf = (one: number): number => errorRateOf(this.#table, one, this.#config.intervalMs, nowMs);
    if (rateOf(slot) <= this.#config.errorShare) return false;
    if (this.#isUnique(slot, kind)) return true;
    if ((divertedErrors[slot] as number) >= explainingErrors) return this.#failsMore(slot, false);
    const rates = this.#others(slot).flatMap((other) => (mode[other] === healthyMode ? rateOf(other) : []));
    return rateOf(slot) > errorShareMax(rates.reduce((a, b) => a + b, 0) / rates.length, this.#config);
  }

  /** Begins the test of an endpoint that has just been marked. It continues the previous test, unless a streak shows a new fault. */
  beginTest(slot: number): void {
    if (this.#hasStreak(slot)) this.reset(slot);
    this.#table.columns.isTested[slot] = 1;
    this.drawProbe(slot);
  }

  /** Decides whether the next request of the test is a probe. It is drawn in advance, so that `explain` draws nothing. */
  drawProbe(slot: number): void {
    this.#table.columns.probeInPicks[slot] = this.#prng.below(probeEvery);
  }

  observeDiverted(slot: number, ok: boolean): void {
    const { diverted, divertedErrors } = this.#table.columns;
    diverted[slot] = (diverted[slot] as number) + 1;
    if (!ok) divertedErrors[slot] = (divertedErrors[slot] as number) + 1;
  }

  /** A success ends the test, unless it is that of a probe, and the probes so far have failed more often than the diverted requests. */
  observeSuccess(slot: number, wasProbe: boolean): void {
    const { isTested, probes } = this.#table.columns;
    if (wasProbe) probes[slot] = (probes[slot] as number) + 1;
    if (!wasProbe || !(this.#failsMore(slot, true) || this.#failsMore(slot, false))) isTested[slot] = 0;
  }

  /** Records a failed probe of a test. @returns why the endpoint must be ejected; null if that is not proved. */
  observeFailedProbe(slot: number, kind: number): EjectionCause | null {
    const { faultKind, probeErrors, probes, uniqueProbeErrors } = this.#table.columns;
    const isUnique = this.#isUnique(slot, kind);
    for (const column of [probes, probeErrors, ...(isUnique ? [uniqueProbeErrors] : [])])
      column[slot] = (column[slot] as number) + 1;
    const hasStreak = this.#hasStreak(slot);
    const [probed, diverted] = this.#samples(slot, isUnique);
    if (!hasStreak && shareOf(probed) <= errorShareMax(shareOf(diverted), this.#config)) return null;
    if (evidenceOf(probed, diverted) < (hasStreak && isUnique ? uniqueEvidenceMin : evidenceMin)) return null;
    faultKind[slot] = kind;
    return hasStreak ? 'errors' : 'errorShare';
  }

  /** Whether a half-open endpoint has returned an error that the others return too, and for which it was not ejected. */
  isCommon(slot: number, kind: number): boolean {
    return kind !== this.#table.columns.faultKind[slot] && !this.#isUnique(slot, kind);
  }

  /** Forgets the results of finished tests. Those of an endpoint with little traffic are kept, because they took long to collect. */
  expire(): void {
    const { answers, failing } = this.#table.columns;
    for (const slot of this.#table.slots())
      if (failing[slot] === 0 && (answers[slot] as number) >= responsesMin) this.reset(slot);
  }

  reset(slot: number): void {
    const { diverted, divertedErrors, isTested, probeErrors, probes, uniqueProbeErrors } =
      this.#table.columns;
    for (const column of [diverted, divertedErrors, isTested, probeErrors, probes, uniqueProbeErrors])
      column[slot] = 0;
  }

  /** Whether, during this endpoint's consecutive errors, others have failed too and none has succeeded. */
  othersFailToo(slot: number): boolean {
    const { errorAtMs, errorStreakAtMs, respondedAtMs } = this.#table.columns;
    const isSince = (times: Float64Array) => (other: number) =>
      (times[other] as number) > (errorStreakAtMs[slot] as number);
    const others = this.#others(slot);
    return others.some(isSince(errorAtMs)) && !others.some(isSince(respondedAtMs));
  }

  /** @param isUnique whether to count only the kinds of errors that no other endpoint has returned. */
  #samples(slot: number, isUnique: boolean): [probes: Sample, diverted: Sample] {
    const { diverted, divertedErrors, probeErrors, probes, uniqueProbeErrors } = this.#table.columns;
    return [
      { errors: (isUnique ? uniqueProbeErrors : probeErrors)[slot] as number, count: probes[slot] as number },
      { errors: isUnique ? 0 : (divertedErrors[slot] as number), count: diverted[slot] as number },
    ];
  }

  #failsMore(slot: number, isUnique: boolean): boolean {
    const [probes, diverted] = this.#samples(slot, isUnique);
    return shareOf(probes) > shareOf(diverted) + this.#config.errorShare;
  }

  #isUnique(slot: number, kind: number): boolean {
    const { errorKinds } = this.#table.columns;
    return this.#others(slot).every((other) => ((errorKinds[other] as number) & kind) === 0);
  }

  #hasStreak(slot: number): boolean {
    return (this.#table.columns.errorStreak[slot] as number) >= this.#config.consecutiveErrors;
  }

  #others(slot: number): readonly number[] {
    return [...this.#table.slots()].filter((other) => other !== slot);
  }
}
