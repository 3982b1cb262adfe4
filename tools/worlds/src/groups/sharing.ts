/** Counts what groups share: messages that were sent together, and flushes for several groups. */
import type { LogStorage, RaftChannel } from '@cluster/raft';
import { decodeMessage } from '@cluster/raft/internal';
import type { Counters } from '@cluster/sim';

/** Observes the channel of a node both above and below the part that its groups share. */
export class ChannelMeter {
  readonly #counters: Counters;
  /** By peer: the groups whose heartbeats were given to the shared channel, and have not been sent yet. */
  readonly #held = new Map<string, Set<number>>();

  constructor(counters: Counters) {
    this.#counters = counters;
  }

  below(channel: RaftChannel): RaftChannel {
    return {
      onMessage: (receive) => channel.onMessage(receive),
      send: (to, bytes) => {
        const groups = this.#held.get(to)?.size ?? 0;
        if (groups > 1) this.#counters.add('heartbeatsTogether', groups);
        this.#held.delete(to);
        channel.send(to, bytes);
      },
    };
  }

  above(groupId: number, channel: RaftChannel): RaftChannel {
    return {
      ...channel,
      send: (to, bytes) => {
        if (isHeartbeat(bytes)) {
          const groups = this.#held.get(to);
          if (groups === undefined) this.#held.set(to, new Set([groupId]));
          else groups.add(groupId);
        }
        channel.send(to, bytes);
      },
    };
  }
}

function isHeartbeat(bytes: Uint8Array): boolean {
  const decoded = decodeMessage(bytes, bytes.length);
  return 'message' in decoded && decoded.message.type === 'append' && decoded.message.entries.length === 0;
}

/** Observes the log of a node. */
export class FlushMeter {
  readonly #counters: Counters;
  /** The groups whose writes the latest flush has made durable. */
  readonly #served = new Set<number>();

  constructor(counters: Counters) {
    this.#counters = counters;
  }

  /** A frame is about to be flushed. */
  flushing(): void {
    this.#counters.add('flushes');
    this.#served.clear();
  }

  watch(storage: LogStorage): LogStorage {
    return {
      recover: (groupId, done, options) => storage.recover(groupId, done, options),
      ...(storage.read && { read: storage.read.bind(storage) }),
      write: (groupId, write, done) =>
        storage.write(groupId, write, (outcome) => {
          const before = this.#served.size;
          this.#served.add(groupId);
          if (outcome.ok && before === 1 && this.#served.size === 2) this.#counters.add('flushesShared');
          done(outcome);
        }),
    };
  }
}
