import type { CheckpointOf } from '@cluster/core/support';

/** Serf's own hard limit for the name and payload of an event that others send. */
export const eventBytesMax = 9 * 1024;

interface Slot<T> {
  readonly lTime: number;
  readonly items: T[];
}

export class LamportBuffer<T> {
  readonly #length: number;
  readonly #itemsMax: number;
  readonly #slots = new Map<number, Slot<T>>();
  #size = 0;

  /** @param itemsMax bound for the messages of all times together. Many members can send different messages with the same time. */
  constructor(length: number, itemsMax: number) {
    this.#length = length;
    this.#itemsMax = itemsMax;
  }

  /** Whether `lTime` is so far behind `nowTime` that a later time has taken its slot. */
  isOld(lTime: number, nowTime: number): boolean {
    return lTime + this.#length < nowTime;
  }

  /** How many of the times from `from` up to, but not including, `to` have no message. */
  gapsIn(from: number, to: number): number {
    let gaps = Math.max(0, to - from);
    if (gaps > this.#length) {
      for (const { lTime } of this.#slots.values()) if (lTime >= from && lTime < to) gaps--;
    } else {
      for (let lTime = from; lTime < to; lTime++)
        if (this.#slots.get(lTime % this.#length)?.lTime === lTime) gaps--;
    }
    return gaps;
  }

  /** Stores the item, unless it is known or there is no room. */
  add(lTime: number, item: T, isSame: (other: T) => boolean): 'new' | 'known' | 'full' {
    const at = lTime % this.#length;
    const slot = this.#slots.get(at);
    if (slot === undefined || slot.lTime < lTime) {
      this.#size += 1 - (slot?.items.length ?? 0);
      this.#slots.set(at, { lTime, items: [item] });
      return 'new';
    }
    if (slot.lTime > lTime || slot.items.some(isSame)) return 'known';
    if (this.#size >= this.#itemsMax) return 'full';
    this.#size++;
    slot.items.push(item);
    return 'new';
  }

  checkpoint() {
    return { slots: [...this.#slots.values()] };
  }

  restore({ slots }: CheckpointOf<LamportBuffer<T>>): void {
    this.#slots.clear();
    this.#size = slots.reduce((sum, { items }) => sum + items.length, 0);
    for (const { lTime, items } of slots) this.#slots.set(lTime % this.#length, { lTime, items: [...items] });
  }
}
