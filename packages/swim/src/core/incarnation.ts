import { assert, type CheckpointOf } from '@cluster/core/support';

export const incarnationMax = 0xffff_ffff;
// A node refutes only a few times in its lifetime, and rarely several times in a minute.
export const incarnationBlock = 64;

/** The last number of the block to reserve when `next` is to be used. */
export const blockEnd = (next: number): number => Math.min(incarnationMax, next + incarnationBlock);

export class OwnIncarnation {
  #current = 0;
  #reserved = 0;
  /** The incarnation that waits until it is reserved; null when none waits. */
  #wanted: number | null = null;

  get current(): number {
    return this.#current;
  }

  start(current: number, reserved: number): void {
    this.#current = current;
    this.#reserved = reserved;
    this.#wanted = null;
  }

  /** Raises the incarnation above `above`. @returns false when it has to wait until `wanted` is reserved. */
  raise(above: number): boolean {
    const next = Math.min(incarnationMax, Math.max(above, this.#current) + 1);
    if (next > this.#reserved) {
      this.#wanted = Math.max(this.#wanted ?? 0, next);
      return false;
    }
    this.#raiseTo(next);
    return true;
  }

  /** Incarnations up to `end` are reserved now. @returns whether that put the wanted incarnation into use. */
  reserve(end: number): boolean {
    this.#reserved = Math.max(this.#reserved, end);
    if (this.#wanted === null || this.#wanted > this.#reserved) return false;
    this.#raiseTo(this.#wanted);
    this.#wanted = null;
    return true;
  }

  #raiseTo(to: number): void {
    assert(to >= this.#current, "a member's own incarnation never decreases", { from: this.#current, to });
    this.#current = to;
  }

  checkpoint() {
    return { current: this.#current, reserved: this.#reserved, wanted: this.#wanted };
  }

  restore({ current, reserved, wanted }: CheckpointOf<OwnIncarnation>): void {
    this.#current = current;
    this.#reserved = reserved;
    this.#wanted = wanted;
  }
}
