/**
 * Limits the elections that the groups of a node run concurrently. Hundreds of them at once, at startup or after a host's death, slow
 * each other down until they time out and start again. The pacer only makes election timers late, which Raft always allows.
 *
 * Groups that have just lost their leader have their own slots, and hold them only briefly. So neither a slow link nor groups without
 * a quorum delay a failover by a whole election.
 */
import type { Clock, TimerHandle } from '@cluster/core';
import type { RaftCore } from './core/raft-core.ts';

/** An election takes two round trips and two flushes, which concurrent ones share. */
const concurrentMax = 16;
/** Limits the rate at which failovers start. One that times out queues with the retries. */
const failoverSlotMs = 5;

/** The election timer of one replica. */
export interface PacedTimer extends Pick<Clock, 'setTimer'> {
  /** The replica's role has changed, or it has stopped. Frees its slot unless it is still campaigning. */
  roleChanged(isStopped?: boolean): void;
}

class Slots {
  readonly #waiting = new Set<() => void>();
  #used = 0;
  #isGranting = false;

  /** Calls `granted` with a slot, in the order of the requests. */
  request(granted: () => void): void {
    this.#waiting.add(granted);
    this.#grant();
  }

  withdraw(granted: () => void): void {
    this.#waiting.delete(granted);
  }

  release(): void {
    this.#used--;
    this.#grant();
  }

  #grant(): void {
    if (this.#isGranting) return;
    this.#isGranting = true;
    for (const granted of this.#waiting) {
      if (this.#used >= concurrentMax) break;
      this.#waiting.delete(granted);
      this.#used++;
      granted();
    }
    this.#isGranting = false;
  }
}

/** Limits the concurrent elections of the replicas that share it. */
export class ElectionPacer {
  readonly #failovers = new Slots();
  readonly #retries = new Slots();

  /** A timer that fires only with a slot. A retry keeps its slot until the election has ended or timed out. @internal */
  timerOf(core: Pick<RaftCore, 'leaderId' | 'role'>, clock: Pick<Clock, 'setTimer'>): PacedTimer {
    let held: Slots | null = null;
    let expiry: TimerHandle | undefined;
    const release = (): void => {
      const slots = held;
      expiry?.cancel();
      held = null;
      slots?.release();
    };
    const roleChanged = (isStopped = false): void => {
      if (isStopped || (core.role !== 'preCandidate' && core.role !== 'candidate')) release();
    };
    const setTimer = (delayMs: number, fire: () => void): TimerHandle => {
      let slots = this.#retries;
      const granted = (): void => {
        held = slots;
        if (slots === this.#failovers) expiry = clock.setTimer(failoverSlotMs, release);
        fire();
        roleChanged();
      };
      const timer = clock.setTimer(delayMs, () => {
        release();
        if (core.leaderId !== null) slots = this.#failovers;
        slots.request(granted);
      });
      return {
        cancel: () => {
          timer.cancel();
          slots.withdraw(granted);
        },
      };
    };
    return { setTimer, roleChanged };
  }
}
