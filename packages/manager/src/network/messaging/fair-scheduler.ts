/**
 * Fair scheduling of client messages. When they need more than one time slice of the event loop, clients are served round-robin, so a
 * client with thousands of concurrent messages starves neither other clients nor the node.
 */
import type { Clock } from '@cluster/core';
import { FairQueue } from '@cluster/core/support';
import type { Priority } from '../../base/types.ts';
import { isCancelled } from './cancellation.ts';
import type { MessengerComponent } from './ports.ts';

/** The time slice of client messages in one event loop iteration. */
const sliceMs = 10;

export class FairScheduler {
  readonly #clock: Pick<Clock, 'nowMs'>;
  readonly #schedule: (run: () => void) => void;
  readonly #waiting = new FairQueue<() => void>();
  /** When this time slice started; null if it has not. */
  #sinceMs: number | null = null;

  /** @param schedule runs a function in the next event loop iteration. */
  constructor(clock: Pick<Clock, 'nowMs'>, schedule: (run: () => void) => void) {
    this.#clock = clock;
    this.#schedule = schedule;
  }

  /** Null if the client may run now; otherwise resolves when it may. */
  next(client: string, priority?: Priority): Promise<void> | null {
    if (this.#waiting.size === 0 && this.#hasTime()) return null;
    return new Promise((resolve) => this.#waiting.push(client, resolve, priority));
  }

  #hasTime(): boolean {
    const nowMs = this.#clock.nowMs();
    if (this.#sinceMs === null) {
      this.#sinceMs = nowMs;
      this.#schedule(this.#nextSlice);
    }
    return nowMs - this.#sinceMs < sliceMs;
  }

  readonly #nextSlice = (): void => {
    this.#sinceMs = null;
    this.#runNext();
  };

  readonly #runNext = (): void => {
    if (this.#waiting.size === 0 || !this.#hasTime()) return;
    this.#waiting.shift()?.();
    // By then, the message is being handled.
    queueMicrotask(this.#runNext);
  };
}

/** A messenger that schedules the messages of clients fairly. */
export const withFairScheduling = (
  messenger: MessengerComponent,
  scheduler: FairScheduler,
): MessengerComponent => ({
  ...messenger,
  handle: (typeId, roles, handler, options) =>
    messenger.handle(
      typeId,
      roles,
      (bytes, context) => {
        const turn = context.role === 'client' ? scheduler.next(context.from, context.priority) : null;
        if (turn === null) return handler(bytes, context);
        // Its sender may have disconnected meanwhile.
        return turn.then(() => (isCancelled(context) ? undefined : handler(bytes, context)));
      },
      options,
    ),
});
