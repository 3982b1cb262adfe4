/**
 * Flow control of messages. It limits how many bytes a peer has received that its handlers have not finished with, for
 * each priority and for the whole session. A message is charged completely when its first byte is sent, so that a
 * message that has begun never waits for room.
 *
 * Both sides count running totals modulo 2^32, and the receiver announces how much it has consumed. So an announcement
 * may be lost or repeated without harm (like MAX_DATA of QUIC, RFC 9000 section 4).
 */
import { ahead } from '../wire/sequence.ts';

export interface Windows {
  readonly streamWindowBytes: number;
  readonly sessionWindowBytes: number;
}

/** What a message is charged in addition to its bytes, for the memory that its receiver needs. */
export const messageOverheadBytes = 256;

const priorityCount = 4;

/** Running totals by priority of what was charged and what was consumed. They are signed, so that V8 keeps them as small integers. */
class Credit {
  windows: Windows;
  protected readonly charged = new Int32Array(priorityCount);
  protected readonly consumed = new Int32Array(priorityCount);
  /** Charged and not consumed, of all but Critical. */
  #total = 0;

  constructor(windows: Windows) {
    this.windows = windows;
  }

  /** How many bytes were sent that the handlers of the receiver have not finished with. */
  used(priority: number): number {
    return ahead(this.charged[priority] as number, this.consumed[priority] as number);
  }

  /**
   * Whether a message fits into the windows. A message of any size fits into an empty one. Critical (0) has a window of
   * its own, and does not count for the session.
   */
  allows(priority: number, cost: number): boolean {
    const { streamWindowBytes, sessionWindowBytes } = this.windows;
    const used = this.used(priority);
    if (used > 0 && used + cost > streamWindowBytes) return false;
    return priority === 0 || this.#total === 0 || this.#total + cost <= sessionWindowBytes;
  }

  charge(priority: number, cost: number): void {
    this.charged[priority] = ((this.charged[priority] as number) + cost) | 0;
    if (priority > 0) this.#total += cost;
  }

  consume(priority: number, cost: number): void {
    this.consumed[priority] = ((this.consumed[priority] as number) + cost) | 0;
    if (priority > 0) this.#total -= cost;
  }
}

/** How much this side may send. */
export class SendCredit extends Credit {
  /** The peer has announced how much it has consumed in total. False when that is more than it was sent. */
  announced(priority: number, consumed: number): boolean {
    const more = ahead(consumed, this.consumed[priority] as number);
    if (more > this.used(priority)) return false;
    if (more > 0) this.consume(priority, more);
    return true;
  }
}

/** How much the peer may send. */
export class ReceiveCredit extends Credit {
  /** So much was consumed since the last announcement that the peer may be unable to send more. */
  isUrgent = false;
  readonly #announced = new Int32Array(priorityCount);
  /** Priorities whose total has to be announced, as bits. */
  #unannounced = 0;

  /** Whether a total has to be announced. */
  get isOwed(): boolean {
    return this.#unannounced !== 0;
  }

  /** Whether this much more fits into the windows, in any number of messages. */
  hasRoom(priority: number, cost: number): boolean {
    return cost <= this.windows.streamWindowBytes && this.allows(priority, cost);
  }

  /**
   * Charges a message of the peer. False when the peer sends more than it may.
   * @param before what was charged for it earlier, and does not count any more.
   */
  accept(priority: number, cost: number, before = 0): boolean {
    if (before > 0) this.charge(priority, -before);
    if (!this.allows(priority, cost)) return false;
    this.charge(priority, cost);
    return true;
  }

  override consume(priority: number, cost: number): void {
    super.consume(priority, cost);
    this.#unannounced |= 1 << priority;
    const bytes = ahead(this.consumed[priority] as number, this.#announced[priority] as number);
    if (bytes * 4 >= this.windows.streamWindowBytes) this.isUrgent = true;
  }

  /** Announces all totals again after a reconnect, because announcements may have been lost. */
  announceAgain(): void {
    this.#unannounced = (1 << priorityCount) - 1;
    this.isUrgent = true;
  }

  /** Calls `announce` with each total that has to be announced. */
  announce(announce: (priority: number, consumed: number) => void): void {
    for (let priority = 0; priority < priorityCount; priority++) {
      if ((this.#unannounced & (1 << priority)) === 0) continue;
      const consumed = this.consumed[priority] as number;
      this.#announced[priority] = consumed;
      announce(priority, consumed);
    }
    this.#unannounced = 0;
    this.isUrgent = false;
  }
}
