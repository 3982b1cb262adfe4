/**
 * Lets clients take turns while there is more to do than one turn of the event loop should do. So a client with thousands of messages at once holds up
 * neither the other clients nor the node.
 */
import { type Clock, FairQueue } from '@cluster/core';
import type { MessengerComponent } from './ports.ts';

/** How long the messages of clients may occupy one turn. */
const turnMs = 10;

export class ClientTurns {
  readonly #clock: Pick<Clock, 'nowMs'>;
  readonly #schedule: (run: () => void) => void;
  readonly #waiting = new FairQueue<() => void>();
  /** When the first message of this turn was begun; null: none was. */
  #sinceMs: number | null = null;

  /** @param schedule runs something in the next turn of the event loop. */
  constructor(clock: Pick<Clock, 'nowMs'>, schedule: (run: () => void) => void) {
    this.#clock = clock;
    this.#schedule = schedule;
  }

  /** Null: it is the turn of this client; else resolves when it is. */
  next(client: string): Promise<void> | null {
    if (this.#waiting.size === 0 && this.#hasTime()) return null;
    return new Promise((resolve) => this.#waiting.push(client, resolve));
  }

  #hasTime(): boolean {
    const nowMs = this.#clock.nowMs();
    if (this.#sinceMs === null) {
      this.#sinceMs = nowMs;
      this.#schedule(this.#nextTurn);
    }
    return nowMs - this.#sinceMs < turnMs;
  }

  readonly #nextTurn = (): void => {
    this.#sinceMs = null;
    this.#goOn();
  };

  readonly #goOn = (): void => {
    if (this.#waiting.size === 0 || !this.#hasTime()) return;
    this.#waiting.shift()?.();
    // By then, the message is being handled.
    queueMicrotask(this.#goOn);
  };
}

/** A messenger that handles the messages of clients in turns. */
export const withClientTurns = (messenger: MessengerComponent, turns: ClientTurns): MessengerComponent => ({
  ...messenger,
  handle: (typeId, roles, handler, options) =>
    messenger.handle(
      typeId,
      roles,
      (bytes, context) => {
        const turn = context.role === 'client' ? turns.next(context.from) : null;
        if (turn === null) return handler(bytes, context);
        // Its sender may have gone meanwhile.
        return turn.then(() => (context.signal.aborted ? undefined : handler(bytes, context)));
      },
      options,
    ),
});
