/** How many results of a client session Raft caches. */
export const sessionWindow = 256;

/**
 * Allocates the sequence numbers of one client session.
 *
 * Raft caches the results of a session's last 256 sequence numbers, and rejects a retry of an older one. So a number is
 * allocated only while the oldest one in doubt is inside that window.
 */
export class Sequencer {
  readonly clientId: number;
  readonly #window: number;
  /** Whether a number is in doubt, at that number modulo the window. */
  readonly #isOpen: Uint8Array;
  inDoubt = 0;
  #next = 1;
  /** The lowest number in doubt; `#next` if there is none. */
  #oldest = 1;

  /** @param window at most the number of results that Raft caches per client session. */
  constructor(clientId: number, window = sessionWindow) {
    this.clientId = clientId;
    this.#window = window;
    this.#isOpen = new Uint8Array(window);
  }

  /** No number up to this one is in doubt. */
  get settledUpTo(): number {
    return this.#oldest - 1;
  }

  get isFull(): boolean {
    return this.#next - this.#oldest >= this.#window;
  }

  /** Null while the window is full. */
  take(): number | null {
    if (this.isFull) return null;
    const sequence = this.#next++;
    this.#isOpen[sequence % this.#window] = 1;
    this.inDoubt++;
    return sequence;
  }

  /** To be called when the result is known, or is not needed any more. */
  settle(sequence: number): void {
    const window = this.#window;
    if (sequence < this.#oldest || sequence >= this.#next || this.#isOpen[sequence % window] === 0) return;
    this.#isOpen[sequence % window] = 0;
    this.inDoubt--;
    while (this.#oldest < this.#next && this.#isOpen[this.#oldest % window] === 0) this.#oldest++;
  }
}
