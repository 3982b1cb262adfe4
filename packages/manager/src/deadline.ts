import { Deadline as AnyDeadline, type Clock } from '@cluster/core';
import { managerError, type ManagerErrorCode } from './errors.ts';

/** A deadline on the clock port, and the caller's signal, as one. Its errors are those of the manager. */
export class Deadline extends AnyDeadline<ManagerErrorCode> {
  constructor(clock: Clock, timeoutMs: number, signal: AbortSignal | (() => AbortSignal) | undefined) {
    super(managerError, clock, timeoutMs, signal);
  }
}
