/** Errors of failed runs, with everything that is needed to repeat them. */
import { ClusterError } from '@cluster/core';
import { describeError, type TraceSubject } from '@cluster/core/support';

/** Thrown by a checker when an invariant does not hold. */
export class InvariantBroken extends Error {
  readonly invariant: string;
  readonly detail: string;
  readonly subject: TraceSubject | undefined;

  constructor(invariant: string, detail: string, subject?: TraceSubject) {
    super(`${invariant}: ${detail}`);
    this.name = 'InvariantBroken';
    this.invariant = invariant;
    this.detail = detail;
    this.subject = subject;
  }
}

/** Where and why a simulated run has failed. */
export interface SimulationFailureOptions {
  readonly seed: number;
  readonly atMs: number;
  readonly step: number;
  readonly cause: unknown;
}

/** A run that failed, by an invariant violation or by an error thrown in a callback of a node. */
export class SimulationFailure extends ClusterError {
  readonly seed: number;
  readonly atMs: number;
  readonly step: number;
  /** The invariant's name, or `no error is thrown` when a callback threw. */
  readonly invariant: string;
  /** What was found instead. */
  readonly detail: string;

  constructor({ seed, atMs, step, cause }: SimulationFailureOptions) {
    const [invariant, detail] =
      cause instanceof InvariantBroken
        ? [cause.invariant, cause.detail]
        : ['no error is thrown', describeError(cause)];
    super({
      code: 'SIM_RUN_FAILED',
      fault: 'bug',
      message: `Seed ${seed} failed after ${step} events, at ${atMs.toFixed(3)} ms: ${invariant}: ${detail}`,
      advice: `The failure is deterministic: rerun seed ${seed} with tracing enabled.`,
      cause,
    });
    this.name = 'SimulationFailure';
    this.seed = seed;
    this.atMs = atMs;
    this.step = step;
    this.invariant = invariant;
    this.detail = detail;
  }
}
