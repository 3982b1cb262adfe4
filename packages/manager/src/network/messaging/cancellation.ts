/** Tells a handler that the sender no longer waits, without the cost of an `AbortSignal` per request. */
import type { Clock } from '@cluster/core';
import { onAbort, Ticket } from '@cluster/core/support';
import type { PeerContext } from './ports.ts';

export const isCancelled = (peer: PeerContext): boolean =>
  peer.request ? !peer.request.live : peer.signal.aborted;

/** The ticket of a peer's query, which aborts when `peer.signal` would. It must not reach user code, which needs a real signal. */
export function ticketFor(peer: PeerContext, clock: Clock, caller: string): Ticket {
  const { priority, request } = peer;
  if (!request) return new Ticket(clock, priority, peer.signal, caller);
  const ticket = new Ticket(clock, priority, undefined, caller);
  if (!request.live) ticket.abort();
  const { onCancel } = request;
  request.onCancel = () => {
    onCancel?.();
    ticket.abort();
  };
  return ticket;
}

/** The context of one call of a peer's request, for a handler. It is cancelled with the call's ticket. */
export function contextFor(
  { from, priority, request: whole, role, traceparent }: PeerContext,
  ticket: Ticket,
): PeerContext {
  const request = { live: true, onCancel: (): void => ticket.abort() };
  onAbort(ticket, () => (request.live = false));
  return {
    from,
    role,
    priority,
    traceparent,
    request: whole ? request : null,
    get signal() {
      return ticket.native;
    },
  };
}
