/**
 * Starts one dial per event loop iteration, which is also the rate at which Node accepts connections. A TLS handshake takes milliseconds
 * of CPU time, so a node that dialled a hundred peers together would stall for long enough to be declared dead. An unreachable peer
 * delays no other, because nothing waits for a dial to finish.
 */
export class DialQueue {
  readonly #waiting: (() => void)[] = [];
  #hasDialled = false;

  /** Runs the dial now, unless another has started in this iteration. */
  add(dial: () => void): void {
    if (this.#hasDialled) return void this.#waiting.push(dial);
    this.#hasDialled = true;
    setImmediate(() => {
      this.#hasDialled = false;
      const next = this.#waiting.shift();
      if (next !== undefined) this.add(next);
    });
    dial();
  }
}
