/** The sessions of one slot as a node stores them, whether the node is the slot's owner or its backup replica. */
import { assert } from '@cluster/core/support';
import type { Session } from './session.ts';

export class SlotSessions {
  readonly sessions = new Map<string, Session>();
  #epoch = 0;
  /** State from before this epoch counts as lost, and has been removed here. */
  since = 0;
  /** The revision of the slot's record that the owner knew when it sent its last state. */
  revision = 0;
  /** The highest version of any session here. */
  version = 0;

  /** The highest epoch of any state here. Replicated state with a lower epoch is refused. */
  get epoch(): number {
    return this.#epoch;
  }

  enterEpoch(epoch: number): void {
    assert(epoch >= this.#epoch, 'the epoch of a slot never decreases');
    this.#epoch = epoch;
  }

  /** The sessions that have not ended. */
  *open(): Generator<Session> {
    for (const session of this.sessions.values()) if (!session.isEnded) yield session;
  }

  /** Removes sessions whose state is from before the epoch `since`, and counts as lost. @returns the removed sessions. */
  dropStateBefore(since: number): readonly Session[] {
    if (since <= this.since) return [];
    this.since = since;
    const lost = [...this.sessions.values()].filter(({ epoch }) => epoch < since);
    for (const { id } of lost) this.sessions.delete(id);
    return lost;
  }
}
