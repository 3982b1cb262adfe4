import type { CallOptions, Clock } from '@cluster/core';
import { Deadline as AnyDeadline } from '@cluster/core/support';
import { managerError, type ManagerErrorCode } from './errors.ts';

/** Combines a deadline on the clock port with the caller's signal. It throws manager errors. */
export class Deadline extends AnyDeadline<ManagerErrorCode> {
  /** The default timeout, if the caller has set none. It starts again while a long write is known to make progress. */
  declare renewalMs?: number;

  constructor(clock: Clock, timeoutMs: number, signal: AbortSignal | (() => AbortSignal) | undefined) {
    super(managerError, clock, timeoutMs, signal);
  }
}

/** The deadline of a query, which can be {@link renewed} unless the caller has set a timeout. */
export function renewableDeadline(
  clock: Clock,
  defaultMs: number,
  { timeoutMs, signal }: CallOptions,
): Deadline {
  const deadline = new Deadline(clock, timeoutMs ?? defaultMs, signal);
  if (timeoutMs === undefined) deadline.renewalMs = defaultMs;
  return deadline;
}

/** The deadline with its default timeout from now on. Null if the caller has set a timeout, or has cancelled. */
export const renewed = (clock: Clock, { renewalMs, signal }: Deadline): Deadline | null =>
  renewalMs === undefined || signal?.aborted === true
    ? null
    : renewableDeadline(clock, renewalMs, { signal });

/** The time that is left, within the range of `Query.timeoutMs`. */
export const messageTimeoutMs = (leftMs: number): number =>
  Math.min(3_600_000, Math.max(1, Math.ceil(leftMs)));

/**
 * The pause before a call tries all nodes again. It grows with the age of the call, so that a long outage causes few attempts, and the end
 * of a short one is noticed soon.
 */
export const retryPauseMs = (elapsedMs: number): number => Math.min(Math.max(25, elapsedMs / 10), 250);
