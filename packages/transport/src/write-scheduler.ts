/**
 * Decides when queued frames are written. An idle transport writes a single message at the end of the current callback, without
 * delay. Several messages for one peer, and everything under load, are written once per event-loop turn: batching gains more than
 * any other optimisation (8 to 14 times on plain TCP). There are two exceptions:
 *
 * - When one turn queues much for a peer whose socket is empty, the first part is written immediately. The peer handles it while
 *   this node queues more. Otherwise two nodes with many requests between them would alternately wait for each other. A single
 *   message of that size is written at the end of the callback that sent it.
 * - Critical messages are written at the end of the callback that sent them, because the same turn may still read megabytes of bulk
 *   data.
 */
import { type Connection, socketBytesMax } from './connection.ts';
import type { LocalNode } from './local-node.ts';
import { resentTooOften } from './peer/lifecycle/refusal.ts';
import type { PeerSession } from './peer/session.ts';

/** A first part is written when a turn has queued this much at least, which is about a dozen small messages. */
const earlyBytesMin = 4096;
/**
 * And this fraction of what was in flight after the last write. Requests and responses then travel in two groups, one at each end.
 * More groups would only cost more writes.
 */
const earlyShare = 0.55;

/** A Critical message is queued, or one that alone is large enough for an early write. */
const isUrgent = ({ queue, earlyBytes }: PeerSession): boolean =>
  queue.isUrgent || (queue.size === 1 && queue.bytes >= earlyBytes);

export class WriteScheduler {
  #scheduled: Connection[] = [];
  readonly #local: LocalNode;
  readonly #soon: ((run: () => void) => void) | null;
  readonly #defer: (run: () => void) => void;
  #isFlushing = false;
  /** A callback at the end of the turn is due. */
  #isTurnDue = false;
  /** A callback that writes urgent messages is due. */
  #isUrgentDue = false;

  constructor(local: LocalNode) {
    const { ports } = local;
    this.#local = local;
    this.#soon = ports.soon ?? null;
    this.#defer = ports.defer ?? ((run) => void ports.clock.setTimer(0, run));
  }

  /** Something waits to be written to the connection, which carries a session. */
  schedule(connection: Connection): void {
    const session = connection.session as PeerSession;
    const { queue } = session;
    if (!connection.isScheduled) {
      connection.isScheduled = true;
      const shareBytes = earlyShare * connection.onItsWayBytes;
      session.earlyBytes = Math.min(Math.max(shareBytes, earlyBytesMin), socketBytesMax);
      this.#scheduled.push(connection);
    } else if (queue.bytes >= session.earlyBytes && !this.#isFlushing) {
      // Once a turn.
      session.earlyBytes = Infinity;
      if (connection.isEmpty) this.#write(connection);
    }
    if (!this.#isUrgentDue && this.#soon !== null && isUrgent(session)) {
      this.#isUrgentDue = true;
      this.#soon(this.#flushUrgent);
    }
    if (this.#isTurnDue) return;
    this.#isTurnDue = true;
    this.#soon?.(this.#flushSingle);
    this.#defer(this.#endOfTurn);
  }

  /** The peer may be waiting for an acknowledgement: writes in the middle of a turn where the socket is empty. */
  hurry(connection: Connection): void {
    if (connection.isEmpty && !this.#isFlushing) this.#write(connection);
    else this.schedule(connection);
  }

  /** Writes everything now. Frames that are queued meanwhile are written in the next turn. */
  readonly flush = (): void => this.#flush(false);

  readonly #flushSingle = (): void => this.#flush(true);

  readonly #flushUrgent = (): void => {
    this.#isUrgentDue = false;
    if (this.#isFlushing) return;
    for (const connection of this.#scheduled) {
      const session = connection.session as PeerSession;
      if (!isUrgent(session)) continue;
      if (!session.queue.isUrgent) session.earlyBytes = Infinity;
      this.#write(connection);
    }
  };

  #flush(isSingleOnly: boolean): void {
    if (this.#isFlushing || this.#scheduled.length === 0) return;
    this.#isFlushing = true;
    const scheduled = this.#scheduled;
    this.#scheduled = [];
    for (const connection of scheduled) {
      const session = connection.session as PeerSession;
      if (isSingleOnly && session.queue.size > 1) {
        this.#scheduled.push(connection);
        continue;
      }
      connection.isScheduled = false;
      if (session.target !== connection) continue;
      this.#write(connection);
      connection.peer?.progressed();
    }
    this.#isFlushing = false;
  }

  #write(connection: Connection): void {
    const { metrics, clock, log } = this.#local;
    const session = connection.session as PeerSession;
    // Another connection carries the session now, or none.
    if (session.target !== connection) return;
    const nowMs = clock.nowMs();
    const bytes = connection.write(nowMs);
    const { framesSent, framesResent } = session;
    session.framesSent = 0;
    session.framesResent = 0;
    if (bytes > 0) {
      metrics.bytesSent.add(bytes);
      session.traffic.sent(framesSent + framesResent, bytes, nowMs);
      connection.traffic.sent(framesSent + framesResent, bytes, nowMs);
    }
    if (framesSent > 0) {
      metrics.messagesSent.add(framesSent);
      connection.onItsWayBytes = session.unacknowledged.bytes;
    }
    if (framesResent === 0) return;
    metrics.resends.add(framesResent);
    const { givenUpPosts: messages } = session.unacknowledged;
    if (messages === 0) return;
    session.unacknowledged.givenUpPosts = 0;
    metrics.dropped(messages);
    log.warn('dropped one-way messages', resentTooOften, { peer: session.peer, messages });
  }

  readonly #endOfTurn = (): void => {
    // After a turn without traffic, the next message is written immediately again.
    this.#isTurnDue = this.#scheduled.length > 0;
    if (!this.#isTurnDue) return;
    if (this.#soon !== null) this.#defer(this.#endOfTurn);
    else this.#isTurnDue = false;
    this.flush();
  };
}
