/**
 * Simulates an overloaded host: its process alternately runs for a while and gets no CPU time for a while, as in the experiments of
 * Lifeguard (section V: blocked for D, then running for I). Events that arrive meanwhile are handled late.
 */
import type { Prng, TimerHandle } from '@cluster/core';
import type { Host } from './host.ts';
import type { Kernel } from './kernel.ts';

export class Starvation {
  readonly #kernel: Kernel;
  readonly #host: Host;
  readonly #prng: Prng;
  #next: TimerHandle | null = null;

  constructor(kernel: Kernel, host: Host, prng: Prng) {
    this.#kernel = kernel;
    this.#host = host;
    this.#prng = prng;
  }

  /** Sets the mean times of running and stalling. A `stallMs` of 0 ends the starvation. */
  set(runMs: number, stallMs: number): void {
    this.#next?.cancel();
    this.#next = null;
    this.#run();
    if (stallMs > 0) this.#alternate(runMs, stallMs);
  }

  #alternate(runMs: number, stallMs: number): void {
    this.#next = this.#kernel.after(this.#prng.exponential(runMs), () => {
      this.#kernel.counters.add('stalls');
      this.#host.stalled = true;
      this.#next = this.#kernel.after(this.#prng.exponential(stallMs), () => {
        this.#run();
        this.#alternate(runMs, stallMs);
      });
    });
  }

  #run(): void {
    if (!this.#host.stalled) return;
    this.#host.stalled = false;
    this.#kernel.release(this.#host);
  }
}
