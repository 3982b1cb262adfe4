/**
 * Tracks the values that have yet to be observed and cannot be written again: a search branch that overwrites such a value is a dead
 * end.
 *
 * If every written value is unique, as in the histories of the nemesis, this alone prunes most of the search.
 */
import type { Operation, Value } from '../history/operation.ts';
import type { TimelineEvent } from './timeline.ts';

/** The register value that a response implies at its linearization point; undefined if it implies none. */
export const sightOf = ({ op, status, value, expect }: Operation): Value | undefined =>
  status !== 'ok' ? undefined : op === 'get' ? value : op === 'cas' ? expect : undefined;

export class LastSightings {
  /** The position of the last call that will see a value. */
  readonly #lastCall = new Map<Value, number>();
  readonly #written = new Map<Value, number>();
  readonly #appended = new Map<string, number>();
  readonly #appendedLengths: readonly number[];

  constructor(events: readonly TimelineEvent[]) {
    // The register begins with nothing.
    this.#written.set(null, 1);
    for (const [at, { type, act }] of events.entries()) {
      if (type !== 'call') continue;
      const { operation, observer } = act;
      const sight = sightOf(operation);
      if (sight !== undefined) this.#lastCall.set(sight, at);
      if (observer) continue;
      const { op, value } = operation;
      if (op === 'append') this.#appended.set(value ?? '', (this.#appended.get(value ?? '') ?? 0) + 1);
      else this.#written.set(value, (this.#written.get(value) ?? 0) + 1);
    }
    this.#appendedLengths = [...new Set([...this.#appended.keys()].map((value) => value.length))];
  }

  /** Whether an operation called after `at` observes the value. */
  isSeenAfter(value: Value, at: number): boolean {
    return (this.#lastCall.get(value) ?? -1) > at;
  }

  /** An upper bound on the effects that could have produced the value; the initial value counts as one. */
  makersOf(value: Value): number {
    let makers = this.#written.get(value) ?? 0;
    if (value === null) return makers;
    for (const length of this.#appendedLengths)
      if (length <= value.length) makers += this.#appended.get(value.slice(value.length - length)) ?? 0;
    return makers;
  }
}
