/**
 * Empties a listener's backlog before its connections are served.
 *
 * Node accepts one connection per turn of the event loop, and the work for the first connections makes those turns long. Of a hundred
 * members that join one seed together, the last would time out in its backlog.
 */
import type { Socket } from 'node:net';

/** A steady stream of connections must not hold back the first ones for ever. */
const socketsMax = 256;
const delayMsMax = 4000;
/** A whole batch could exceed the owner's limit of open connections. */
const servedPerTurn = 32;

export class AcceptBatch {
  readonly #serve: (socket: Socket) => void;
  readonly #sockets: Socket[] = [];

  constructor(serve: (socket: Socket) => void) {
    this.#serve = serve;
  }

  /** @param socket paused, so that it emits no event before it is served. */
  add(socket: Socket): void {
    if (this.#sockets.push(socket) === 1) this.#serveWhenComplete(0, performance.now() + delayMsMax);
  }

  /** Serves the accepted connections now. */
  flush(countMax = Infinity): void {
    // Serving one may close the listener, which flushes the others.
    for (let i = 0; i < countMax && this.#sockets.length > 0; i++)
      this.#serve(this.#sockets.shift() as Socket);
  }

  #serveWhenComplete(countBefore: number, dueMs: number): void {
    setImmediate(() => {
      const count = this.#sockets.length;
      if (count > countBefore && count < socketsMax && performance.now() < dueMs)
        return this.#serveWhenComplete(count, dueMs);
      this.#serveInTurns();
    });
  }

  #serveInTurns(): void {
    this.flush(servedPerTurn);
    if (this.#sockets.length > 0) setImmediate(() => this.#serveInTurns());
  }
}
