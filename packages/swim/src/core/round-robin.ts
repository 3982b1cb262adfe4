/**
 * The probe order. Each round visits every member once in random order, then the order is shuffled (SWIM 4.3). This bounds the time
 * until a given member is probed. A new member enters at a random position, so that the members do not all probe it at the same
 * time.
 */
import type { Prng } from '@cluster/core';
import type { CheckpointOf } from '@cluster/core/support';

export class RoundRobin {
  #names: string[] = [];
  #next = 0;

  get names(): readonly string[] {
    return this.#names;
  }

  insert(name: string, prng: Prng): void {
    const at = prng.below(this.#names.length + 1);
    this.#names.splice(at, 0, name);
    // A member inserted before the current position waits for the next round, and no other member is skipped or repeated.
    if (at < this.#next) this.#next++;
  }

  remove(name: string): void {
    const at = this.#names.indexOf(name);
    if (at === -1) return;
    this.#names.splice(at, 1);
    if (at < this.#next) this.#next--;
  }

  /** Makes this member the next one, even if it was already visited in this round. All other members keep their positions. */
  bringForward(name: string): void {
    const at = this.#names.indexOf(name);
    if (at === -1) return;
    this.#names.splice(at, 1);
    if (at < this.#next) this.#next--;
    this.#names.splice(this.#next, 0, name);
  }

  /**
   * The next member that passes; undefined when none does.
   * @param onRoundEnd called before the order is shuffled; it may remove members.
   */
  take(passes: (name: string) => boolean, prng: Prng, onRoundEnd: () => void): string | undefined {
    // The current round may be almost over. After one more whole round every member has been tested.
    for (let ends = 0; ;) {
      if (this.#next >= this.#names.length) {
        if (ends++ === 1) return undefined;
        onRoundEnd();
        prng.shuffle(this.#names);
        this.#next = 0;
        if (this.#names.length === 0) return undefined;
      }
      const name = this.#names[this.#next++] as string;
      if (passes(name)) return name;
    }
  }

  /** Up to `count` different random members that pass. */
  sample(count: number, passes: (name: string) => boolean, prng: Prng): string[] {
    const total = this.#names.length;
    const picked: string[] = [];
    // A small pool is shuffled and searched. In a large one members are drawn, with at most three draws per member of the pool.
    if (total <= 64) {
      for (const name of prng.shuffle([...this.#names])) {
        if (picked.length === count) break;
        if (passes(name)) picked.push(name);
      }
      return picked;
    }
    for (let draws = 0; draws < 3 * total && picked.length < count; draws++) {
      const name = this.#names[prng.below(total)] as string;
      if (!picked.includes(name) && passes(name)) picked.push(name);
    }
    return picked;
  }

  checkpoint() {
    return { names: [...this.#names], next: this.#next };
  }

  restore({ names, next }: CheckpointOf<RoundRobin>): void {
    this.#names = [...names];
    this.#next = next;
  }
}
