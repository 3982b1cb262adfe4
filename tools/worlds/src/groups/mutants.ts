/** Planted bugs in what groups share: the log and the channel. The checkers have to find each of them. */
import type { Done } from '@cluster/core';
import type { KeepalivePort, LogStorage, RaftChannel } from '@cluster/raft';
import { decodeMessage, encodeMessage, type Envelope } from '@cluster/raft/internal';

/** Changes what the groups of a node share. Without any change, the world has no bug. */
export interface GroupsMutant {
  readonly name: string;
  /** The bug is in quiescence. Other bugs are planted in a world without it. */
  readonly quiesces?: true;
  /** Replaces the keepalives that a node's shards use. */
  readonly keepalives?: (keepalives: KeepalivePort) => KeepalivePort;
  readonly storage?: (storage: LogStorage) => LogStorage;
  /** Replaces the bound of stale reads that is sent to a replica, in ms. */
  readonly staleBound?: (boundMs: number) => number;
  readonly channels?: (channelOf: (groupId: number) => RaftChannel) => (groupId: number) => RaftChannel;
}

/** A flush is acknowledged to all waiting groups, including those whose frame it did not contain. */
export const flushAcknowledgedToAll: GroupsMutant = {
  name: 'a flush acknowledged to a group whose frame was not in it',
  storage: (storage) => {
    const waiting = new Set<Done<void>>();
    return {
      recover: (groupId, done) => storage.recover(groupId, done),
      write: (groupId, write, done) => {
        waiting.add(done);
        storage.write(groupId, write, (outcome) => {
          if (!waiting.has(done)) return;
          const told = [...waiting];
          waiting.clear();
          for (const each of told) each(outcome);
        });
      },
    };
  },
};

/** The acknowledgement of a follower also counts for the next group. */
export const answerToTheWrongGroup: GroupsMutant = {
  name: 'an answer given to the wrong group',
  channels: (channelOf) => {
    const receivers: ((from: string, bytes: Uint8Array) => void)[] = [];
    // The last message of the same node about the log of each group.
    const labels: Map<string, Envelope['label']>[] = [];
    return (groupId) => {
      const channel = channelOf(groupId);
      return {
        send: (to, bytes) => channel.send(to, bytes),
        onMessage: (receive) => {
          receivers[groupId] = receive;
          labels[groupId] = new Map();
          channel.onMessage((from, bytes) => {
            receive(from, bytes);
            const decoded = decodeMessage(bytes, bytes.length);
            if (!('message' in decoded)) return;
            const { message } = decoded;
            labels[groupId]?.set(from, decoded.label);
            if (message.type !== 'appendAccepted') return;
            const next = (groupId + 1) % receivers.length;
            const label = labels[next]?.get(from);
            receivers[next]?.(from, encodeMessage({ groupId: next, message, label }));
          });
        },
      };
    };
  },
};

/** A stale read is answered as if its bound were ten times as long. */
export const staleBeyondItsBound: GroupsMutant = {
  name: 'a stale read beyond its bound',
  staleBound: (boundMs) => boundMs * 10,
};

/** The renewal of one group's quiescence counts for all groups that the same node leads. */
export const liveNodeRenews: GroupsMutant = {
  name: 'a live node that counts as a live leader',
  quiesces: true,
  channels: (channelOf) => {
    const renewals = new Map<number, { readonly from: string; readonly repeat: () => void }>();
    return (groupId) => {
      const channel = channelOf(groupId);
      return {
        ...channel,
        onMessage: (receive) =>
          channel.onMessage((from, bytes) => {
            const decoded = decodeMessage(bytes, bytes.length);
            renewals.delete(groupId);
            if ('message' in decoded && decoded.message.type === 'rest') {
              for (const renewal of renewals.values()) if (renewal.from === from) renewal.repeat();
              renewals.set(groupId, { from, repeat: () => receive(from, bytes) });
            }
            receive(from, bytes);
          }),
      };
    };
  },
};

/** A shard quiesces right after a write, although a member does not watch the keepalives. */
export const plainPeerIgnored: GroupsMutant = {
  name: 'keepalives in place of heartbeats for a node without keepalives',
  quiesces: true,
  keepalives: (keepalives) => ({
    add: (user) => keepalives.add(user),
    promise: (to, forMs) => keepalives.promise(to, forMs),
    isSupportedBy: () => true,
  }),
};
