/** Counts the calls that this node works on, for itself and for others, so that it can finish them before it goes. */
import type { Deadline } from '../deadline.ts';

/** Calls that have begun at about the same time. */
class Group {
  count = 0;
  onEnd: (() => void) | null = null;

  readonly callEnded = (): void => {
    if (--this.count === 0) this.onEnd?.();
  };
}

export class InFlightCalls {
  #group = new Group();

  /** Not `async`, which would create further promises for each of many short calls. */
  during<T>(work: () => Promise<T>): Promise<T> {
    const call = work();
    const end = this.begin();
    call.then(end, end);
    return call;
  }

  /** For callers that wait for the call anyway, and so need no further promise. @returns what to call once at its end. */
  begin(): () => void {
    this.#group.count++;
    return this.#group.callEnded;
  }

  /** Resolves when the calls that have begun by now have ended, or when the time is up. There may be new ones all the time. */
  async ended(deadline: Deadline): Promise<void> {
    const group = this.#group;
    this.#group = new Group();
    if (group.count === 0) return;
    await deadline.sleep(deadline.leftMs, (wake) => {
      group.onEnd = wake;
      return () => (group.onEnd = null);
    });
  }
}
