/** The timeouts of all calls of a node, on one timer. */
import { type Due, DueTimes } from '@cluster/core/support';
import type { TransportPorts } from '../ports.ts';

/** Deadlines are rounded up to this, so that a burst of timeouts needs few timers. */
const resolutionMs = 10;

export interface Expiring extends Due {
  /** May be called after the call has completed. */
  expire(): void;
}

/** The deadline of a call. It is always in the future. */
export const roundUp = (nowMs: number, timeoutMs: number): number =>
  Math.max(Math.floor(nowMs / resolutionMs) + 1, Math.ceil((nowMs + timeoutMs) / resolutionMs)) *
  resolutionMs;

/** Expiry is deferred until sockets have been read once more, because the response may have arrived while this process was stalled. */
export const callDeadlines = ({
  clock,
  defer,
}: Pick<TransportPorts, 'clock' | 'defer'>): DueTimes<Expiring> =>
  new DueTimes(clock, (call) => (defer === undefined ? call.expire() : defer(() => call.expire())));
