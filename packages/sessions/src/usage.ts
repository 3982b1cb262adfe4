/** The resource usage of a node's sessions, by the client that opened them. An empty name stands for all nodes. */
import { Shares } from '@cluster/core/support';
import type { SessionLimits } from './limits.ts';
import type { Session } from './serving/session.ts';

export class Usage {
  readonly #sessions: Shares;
  readonly #bytes: Shares;

  constructor({ ownMax, bytesMax }: Pick<SessionLimits, 'ownMax' | 'bytesMax'>) {
    this.#sessions = new Shares(ownMax);
    this.#bytes = new Shares(bytesMax);
  }

  /** Number of sessions that the node serves. */
  get own(): number {
    return this.#sessions.total;
  }

  /** Approximate bytes of all sessions, including backup replicas. */
  get bytes(): number {
    return this.#bytes.total;
  }

  /** This node starts or stops serving a session. */
  served({ opener }: Pick<Session, 'opener'>, change: 1 | -1): void {
    this.#sessions.add(opener, change);
  }

  /** A session has grown, or shrunk. */
  grown({ opener }: Pick<Session, 'opener'>, bytes: number): void {
    if (bytes !== 0) this.#bytes.add(opener, bytes);
  }

  /** Whether one more session may be opened. */
  hasRoomForSession(opener: string): boolean {
    return hasRoom(this.#sessions, opener, 1) && this.hasRoomFor(opener, 1);
  }

  hasRoomFor(opener: string, bytes: number): boolean {
    return hasRoom(this.#bytes, opener, bytes);
  }
}

/** A client has a quota. Applications on the nodes may use whatever is available. */
const hasRoom = (shares: Shares, opener: string, amount: number): boolean =>
  opener === '' ? shares.hasRoom(amount) : shares.fits(opener, amount);
