/**
 * A table of members stored by columns. An array of numbers or of pointers takes eight bytes per entry, while an object per member would
 * add its header and boxed numbers. The owner holds its own columns. This class holds the names and the state codes of the machines, and
 * keeps all columns in the same order, the order of arrival.
 */
import type { StateColumn } from '@cluster/core/support';
import { NameIndex } from './name-index.ts';

const noCode = -1;

export class Rows {
  readonly names: string[] = [];
  readonly #codes: number[] = [];
  readonly #columns: readonly unknown[][];
  readonly #index: NameIndex;

  /** @param columns those of the owner, which appends to them itself. `remove` and `clear` also remove from them. */
  constructor(salt: number, columns: readonly unknown[][]) {
    this.#columns = [this.names, this.#codes, ...columns];
    this.#index = new NameIndex(this.names, salt);
  }

  get size(): number {
    return this.names.length;
  }

  /** The row number of a name, or -1. The number changes when an earlier row is removed. */
  find(name: string): number {
    return this.#index.find(name);
  }

  /** Adds a row at the end. @returns its number. */
  add(name: string): number {
    this.names.push(name);
    this.#codes.push(noCode);
    this.#index.added();
    return this.size - 1;
  }

  remove(name: string): void {
    const row = this.find(name);
    if (row === -1) return;
    for (const column of this.#columns) column.splice(row, 1);
    this.#index.rebuild();
  }

  clear(): void {
    for (const column of this.#columns) column.length = 0;
    this.#index.rebuild();
  }

  /** The state codes for a `MachineTable`, which then needs no names of its own. */
  readonly codes: StateColumn = {
    get: (name) => {
      const code = this.#codes[this.find(name)];
      return code === noCode ? undefined : code;
    },
    set: (name, code) => {
      this.#codes[this.find(name)] = code;
    },
    delete: (name) => {
      const row = this.find(name);
      if (row !== -1) this.#codes[row] = noCode;
    },
    clear: () => void this.#codes.fill(noCode),
    entries: () =>
      this.names
        .map((name, row) => [name, this.#codes[row] as number] as const)
        .filter(([, code]) => code !== noCode),
  };
}
