/** A session as a node stores it, whether the node is its owner or its backup replica. */
import type { ClusterError } from '@cluster/core';
import { sessionsError } from '../errors.ts';
import type { SessionHandler } from '../handler.ts';
import { emptyMemory } from '../wire/memory.ts';
import type { RequestQueue } from './request-queue.ts';

export class Session {
  readonly id: string;
  /** The client that opened the session. No other client may use it. Empty: a node opened it. */
  opener: string;
  /** Number of the last change, counted within the slot. 0: the session has not run any request. */
  version = 0;
  /** The epoch of the slot at the last change. */
  epoch = 0;
  /** State and cached responses, see `memory.ts`. */
  memory: Uint8Array = emptyMemory;
  /** When the last request ended, by this node's clock. `endedSeconds`: the session has ended. */
  usedSeconds = 0;
  /** The application's handler, while the session is open at this node. */
  handler: SessionHandler | null = null;
  /** The requests of this session. Null: there are none. */
  queue: RequestQueue | null = null;

  constructor(id: string, opener: string) {
    this.id = id;
    this.opener = opener;
  }

  /**
   * The session has ended, and only its last responses are kept, in case a request is retried. The next request starts a new
   * session. This is encoded as a time so long ago that the session also counts as idle.
   */
  get isEnded(): boolean {
    return this.usedSeconds < endedSeconds / 2;
  }

  /** The approximate number of bytes that the session takes in memory. */
  get weight(): number {
    return sessionBytes + this.memory.length;
  }
}

/** The time of the last request of a session that has ended. Times are converted between the clocks of nodes, so it need not be exact. */
export const endedSeconds = -(2 ** 30);

/**
 * The error for a client that uses another client's session. Null: it is allowed. @param client empty: a node, which may use every
 * session.
 */
export const forbidden = ({ id, opener, isEnded }: Session, client: string): ClusterError | null =>
  client === '' || isEnded || opener === client
    ? null
    : sessionsError('MANAGER_SESSION_FORBIDDEN', `Session ${id} was not opened by ${client}.`);

/** The client that sends a request. Empty if the sender is a node. @param from `node/<id>` or `client/<id>`. */
export const clientOf = (from: string): string => (from.startsWith('client/') ? from : '');

// Measured with Node.js 20: the object, its entry in the map, its id, and the overhead of the byte array.
const sessionBytes = 400;
