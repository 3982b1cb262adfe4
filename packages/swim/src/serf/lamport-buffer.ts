import type { CheckpointOf } from '@cluster/core';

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

  /** @param itemsMax bound for different messages with the same time, which different members can send. */
  constructor(length: number, itemsMax: number) {
    this.#length = length;
    this.#itemsMax = itemsMax;
  }

  /** Whether `lTime` is so far behind `nowTime` that a later time has taken its slot. */
  isOld(lTime: number, nowTime: number): boolean {
    return lTime + this.#length < nowTime;
  }

  /** @returns whether the item is new. It is stored then. */
  add(lTime: number, item: T, isSame: (other: T) => boolean): boolean {
    const at = lTime % this.#length;
    const slot = this.#slots.get(at);
    if (slot === undefined || slot.lTime < lTime) {
      this.#slots.set(at, { lTime, items: [item] });
      return true;
    }
    if (slot.lTime > lTime || slot.items.length >= this.#itemsMax || slot.items.some(isSame)) return false;
    slot.items.push(item);
    return true;
  }

  checkpoint() {
    return { slots: [...this.#slots.values()] };
  }

  restore({ slots }: CheckpointOf<LamportBuffer<T>>): void {
    this.#slots.clear();
    for (const { lTime, items } of slots) this.#slots.set(lTime % this.#length, { lTime, items: [...items] });
  }
}
