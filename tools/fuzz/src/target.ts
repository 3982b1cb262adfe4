import type { Prng } from '@cluster/core';

/** The outcome of one input. */
export type Verdict = 'rejected' | 'taken';

/** A component that accepts untrusted bytes. */
export interface FuzzSubject {
  /**
   * Generates one hostile input from the PRNG and feeds it. Throws on an effect that no input may cause; an intended rejection is
   * not a failure.
   */
  feed(prng: Prng): Verdict | Promise<Verdict>;
  /** Coverage counters since the start. */
  reached?(): Readonly<Record<string, number>>;
  /** Removes its files. */
  close?(): Promise<void>;
}

export interface FuzzTarget {
  readonly name: string;
  /** A program that must be on the PATH. */
  readonly program?: string;
  /** Keys of `reached` that a run of a hundred thousand inputs or more must cover, or it fails. */
  readonly mustReach?: readonly string[];
  make(seed: number): FuzzSubject | Promise<FuzzSubject>;
}

/** Asserts an invariant that no input may violate. */
export function demand(claim: boolean, what: string): asserts claim {
  if (!claim) throw new Error(what);
}
