/**
 * The network coordinates of members, which they send with their acks. Each has eleven numbers, stored in columns: as objects, the
 * coordinates would take more memory than all other data of a member.
 */
import type { Prng } from '@cluster/core';
import type { CheckpointOf } from '@cluster/core/support';
import { Rows } from '../core/rows.ts';
import { type Coordinate, dimensions, Vivaldi } from './vivaldi.ts';

export class Coordinates {
  readonly #vivaldi: Vivaldi;
  /** One column for each dimension, then those for error, adjustment and height. */
  readonly #columns: readonly number[][] = Array.from({ length: dimensions + 3 }, () => []);
  readonly #rows: Rows;

  constructor(prng: Prng, salt: number) {
    this.#vivaldi = new Vivaldi(prng);
    this.#rows = new Rows(salt, this.#columns);
  }

  get own(): Coordinate {
    return this.#vivaldi.own;
  }

  of(member: string): Coordinate | undefined {
    const row = this.#rows.find(member);
    return row === -1 ? undefined : this.#at(row);
  }

  /** Adjusts our own coordinate by a measured round trip. @returns false when the measurement or the coordinate is invalid. */
  measured(member: string, coordinate: Coordinate, roundTripSeconds: number): boolean {
    if (!this.#vivaldi.measured(member, coordinate, roundTripSeconds)) return false;
    this.#store(member, coordinate);
    return true;
  }

  forget(member: string): void {
    this.#rows.remove(member);
    this.#vivaldi.forget(member);
  }

  checkpoint() {
    const others = this.#rows.names.map((member, row) => [member, this.#at(row)] as const);
    return { vivaldi: this.#vivaldi.checkpoint(), others };
  }

  restore({ vivaldi, others }: CheckpointOf<Coordinates>): void {
    this.#vivaldi.restore(vivaldi);
    this.#rows.clear();
    for (const [member, coordinate] of others) this.#store(member, coordinate);
  }

  #at(row: number): Coordinate {
    const numbers = this.#columns.map((column) => column[row] as number);
    const [error = 0, adjustment = 0, height = 0] = numbers.slice(dimensions);
    return { vec: numbers.slice(0, dimensions), error, adjustment, height };
  }

  #store(member: string, { vec, error, adjustment, height }: Coordinate): void {
    const known = this.#rows.find(member);
    const row = known === -1 ? this.#rows.add(member) : known;
    // This runs for every ack, so it creates no arrays.
    const put = (column: number, value: number): void => {
      (this.#columns[column] as number[])[row] = value;
    };
    for (let i = 0; i < dimensions; i++) put(i, vec[i] as number);
    put(dimensions, error);
    put(dimensions + 1, adjustment);
    put(dimensions + 2, height);
  }
}
