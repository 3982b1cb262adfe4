/**
 * Empties a listener's backlog before its connections are served.
 *
 * Node accepts one connection per turn of the event loop, and the work for the first connections makes those turns long. Of a hundred
 * members that join one seed together, the last would time out in its backlog.
 */
import type { Socket } from 'node:net';

/** A steady stream of connections must not hold back the first ones for ever. */
const socketsMax = 64;
const delayMsMax = 2000;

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
  flush(): void {
    // Serving one may close the listener, which flushes the others.
    for (let next = this.#sockets.shift(); next !== undefined; next = this.#sockets.shift())
      this.#serve(next);
  }

  #serveWhenComplete(countBefore: number, dueMs: number): void {
    setImmediate(() => {
      const count = this.#sockets.length;
      if (count > countBefore && count < socketsMax && performance.now() < dueMs)
        return this.#serveWhenComplete(count, dueMs);
      this.flush();
    });
  }
}
