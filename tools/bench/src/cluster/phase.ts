/** A phase of the cluster benchmark measures one thing on a running cluster, and checks its results. */
import type { Expectation, Measured } from '../result.ts';
import type { Fleet } from './fleet.ts';

export type Outcome = Required<Measured>;

export interface PhaseOptions {
  /** How long readiness and idle cost are watched. */
  readonly seconds: number;
  readonly broadcastBytes: readonly number[];
}

export type Phase = (fleet: Fleet, options: PhaseOptions) => Promise<Outcome>;

/** Expects that something never happens, and quotes the first cases if it did. */
export const none = (what: string, cases: readonly string[]): Expectation => ({
  what: `${what}: ${cases.length === 0 ? 'never' : `${cases.length} times, such as ${cases.slice(0, 3).join('; ')}`}`,
  held: cases.length === 0,
});
