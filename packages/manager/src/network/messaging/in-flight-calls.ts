/** Counts the local and remote calls in flight on this node, so that it can drain them before it leaves. */
import type { Deadline } from '../../base/deadline.ts';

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

  /** For callers that wait for the call anyway, and so need no further promise. @returns a function to call once when it ends. */
  begin(): () => void {
    this.#group.count++;
    return this.#group.callEnded;
  }

  /** Resolves when the calls that are now in flight have ended, or at the deadline. New ones may keep arriving. */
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
