/**
 * Decides whether errors are the fault of an endpoint or of its requests. An endpoint that responds with errors may be broken, or may
 * have got requests that fail everywhere. A comparison with the other endpoints cannot tell: a sticky session, a key or a burst takes
 * such requests to one endpoint only.
 *
 * So the balancer runs an experiment. It marks the endpoint as failing (see `Failover`), which diverts its requests to the others and
 * moves no session. The endpoint is ejected only if the diverted requests succeed while its own errors continue.
 *
 * Rejected: exempting all errors of handlers, as Envoy exempts a 404. A node whose database is broken would never be ejected.
 */
import type { BalancerConfig } from '../config.ts';
import type { EndpointTable } from './endpoint-table.ts';
import { errorShareMax } from './outliers.ts';

/** The diverted requests that must succeed before an ejection. */
export const divertedMin = 5;
/** If other endpoints return the same kind of error, the failed probes must be less likely than this at the rate of diverted errors. */
const chanceMax = 1e-6;

/** All its state is in the columns of the table. */
export class ErrorAttribution {
  readonly #table: EndpointTable;
  readonly #config: BalancerConfig['ejection'];

  constructor(table: EndpointTable, config: BalancerConfig['ejection']) {
    this.#table = table;
    this.#config = config;
  }

  /** Records an error response of an endpoint in service. */
  observeError(slot: number, kind: number): void {
    const { errorKinds, errorResponses } = this.#table.columns;
    errorKinds[slot] = (errorKinds[slot] as number) | kind;
    errorResponses[slot] = (errorResponses[slot] as number) + 1;
  }

  /** Records the outcome of a request that a failing endpoint would otherwise have got. */
  observeDiverted(ok: boolean): void {
    const { divertedErrors, divertedSuccesses, failing } = this.#table.columns;
    const counts = ok ? divertedSuccesses : divertedErrors;
    for (const slot of this.#table.slots())
      if (failing[slot] !== 0) counts[slot] = (counts[slot] as number) + 1;
  }

  /** Begins another experiment. */
  reset(slot: number): void {
    const { divertedErrors, divertedSuccesses } = this.#table.columns;
    divertedErrors[slot] = divertedSuccesses[slot] = 0;
  }

  /** Call it at an ejection: the endpoint's errors were its own, so they do not excuse those of another. */
  forgetKinds(slot: number): void {
    this.#table.columns.errorKinds[slot] = 0;
  }

  /** Whether a failing endpoint, whose probe has just returned this kind of error, fails where the others succeed. */
  failsAlone(slot: number, kind: number): boolean {
    const { errorKinds, failing } = this.#table.columns;
    const [errors, count] = this.#diverted(slot);
    if (count - errors < divertedMin) return false;
    const isShared = this.#others(slot).some((other) => ((errorKinds[other] as number) & kind) !== 0);
    const probes = (failing[slot] as number) - 1;
    return !isShared || ((errors + 1) / (count + 2)) ** probes < chanceMax;
  }

  /** Whose fault the error rate of an outlier is. It is the endpoint's only if it has outlasted an experiment, so that a burst is not. */
  faultOfOutlier(slot: number, errorShare: number): 'endpoint' | 'requests' | 'unknown' {
    const [errors, count] = this.#diverted(slot);
    if (count > 0 && errorShare <= errorShareMax(errors / count, this.#config)) return 'requests';
    // The two errors that are added keep a few lucky requests from deciding.
    const isClear = errorShare > errorShareMax((errors + 2) / (count + 2), this.#config);
    return isClear && this.wasOutlier(slot) ? 'endpoint' : 'unknown';
  }

  /** Whether the endpoint was last marked for its error rate. */
  wasOutlier(slot: number): boolean {
    return this.#table.columns.outlierUntilMs[slot] !== 0;
  }

  /** Whether, during this endpoint's consecutive errors, others have failed too and none has succeeded. */
  othersFailToo(slot: number): boolean {
    const { errorAtMs, errorStreakAtMs, respondedAtMs } = this.#table.columns;
    const isSince = (times: Float64Array) => (other: number) =>
      (times[other] as number) > (errorStreakAtMs[slot] as number);
    const others = this.#others(slot);
    return others.some(isSince(errorAtMs)) && !others.some(isSince(respondedAtMs));
  }

  #diverted(slot: number): readonly [errors: number, count: number] {
    const { divertedErrors, divertedSuccesses } = this.#table.columns;
    const errors = divertedErrors[slot] as number;
    return [errors, errors + (divertedSuccesses[slot] as number)];
  }

  #others(slot: number): readonly number[] {
    return [...this.#table.slots()].filter((other) => other !== slot);
  }
}
