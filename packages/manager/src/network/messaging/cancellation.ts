/** Tells a handler that the sender no longer waits, without the cost of an `AbortSignal` per request. */
import { LazySignal } from '@cluster/core/support';
import type { PeerContext } from './ports.ts';

export const isCancelled = (peer: PeerContext): boolean =>
  peer.request ? !peer.request.live : peer.signal.aborted;

/** Aborts when `peer.signal` would. It must not reach user code, which needs a real signal. */
export function lazySignalOf(peer: PeerContext): AbortSignal {
  const { request } = peer;
  if (!request) return peer.signal;
  const cancelled = new LazySignal();
  if (!request.live) cancelled.abort();
  const { onCancel } = request;
  request.onCancel = () => {
    onCancel?.();
    cancelled.abort();
  };
  return cancelled;
}
