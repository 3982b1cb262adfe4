/**
 * Messages of the replicated log over the transport: one way, in order, without confirmation. When the queue is full they are dropped, as
 * in a network; Raft sends them again.
 */
import type { RaftChannel } from '@cluster/raft';
import type { Transport } from '@cluster/transport';
import { controlTypeIds } from '../messaging/messages.ts';
import type { IsFar } from '../messaging/ports.ts';

/** @param isFar entries and snapshots for these nodes are compressed, where the transport finds that it pays. */
export function raftChannel(
  transport: Pick<Transport, 'handle' | 'post' | 'onEvent'>,
  isFar?: IsFar,
): RaftChannel {
  return {
    send: (to, bytes) =>
      void transport.post(to, controlTypeIds.raft, bytes, { priority: 'High', compress: isFar?.(to) }),
    onMessage: (receive) =>
      transport.handle(
        controlTypeIds.raft,
        // The transport only lends these bytes, and whoever receives them may keep them.
        (bytes, { from }) => receive(from, new Uint8Array(bytes)),
        { roles: ['node'], lent: true },
      ),
    onPeerLost: (lost) =>
      void transport.onEvent(({ type, peer }) => {
        if (type === 'down') lost(peer);
      }),
  };
}
