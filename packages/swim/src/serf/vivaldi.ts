/**
 * Network coordinates (Vivaldi, SIGCOMM 2004, with Serf's additions). Every member has a point in space. The distance between two points
 * estimates the round trip between their members, even if they have never measured it.
 *
 * Each measurement moves our point towards the other's or away from it; it moves further when the other's point is more certain. The height
 * models the access link, which a position in space cannot express. The adjustment corrects the average remaining error (Lee et al.). A
 * slight gravity keeps all points near the origin. The median of three measurements filters out single delays.
 */
import type { Prng } from '@cluster/core';
import type { CheckpointOf } from '@cluster/core/support';

/** All in seconds, as on the wire. */
export interface Coordinate {
  readonly vec: readonly number[];
  readonly error: number;
  readonly adjustment: number;
  readonly height: number;
}

export const dimensions = 8;
const errorMax = 1.5;
const errorGain = 0.25;
const forceGain = 0.25;
const adjustmentWindow = 20;
const heightMin = 10e-6;
const gravityRho = 150;
const roundTripMax = 10;
const tiny = 1e-6;

export const origin: Coordinate = {
  vec: Array<number>(dimensions).fill(0),
  error: errorMax,
  adjustment: 0,
  height: heightMin,
};

/** The distance between two points. It is a loop because every ack needs it several times. */
function apart(a: readonly number[], b: readonly number[]): number {
  let sum = 0;
  for (let i = 0; i < dimensions; i++) sum += ((a[i] as number) - (b[i] as number)) ** 2;
  return Math.sqrt(sum);
}

export function isValid({ vec, error, adjustment, height }: Coordinate): boolean {
  // The sum is not finite when any of the numbers is not.
  let sum = error - adjustment + height;
  for (const value of vec) sum += Math.abs(value);
  return vec.length === dimensions && Number.isFinite(sum);
}

const rawDistance = (a: Coordinate, b: Coordinate): number => apart(a.vec, b.vec) + a.height + b.height;

/** The estimated round trip, in seconds. */
export function distance(a: Coordinate, b: Coordinate): number {
  const raw = rawDistance(a, b);
  const adjusted = raw + a.adjustment + b.adjustment;
  return adjusted > 0 ? adjusted : raw;
}

export class Vivaldi {
  readonly #prng: Prng;
  readonly #recent = new Map<string, number[]>();
  #own: Coordinate = origin;
  #samples: number[] = Array<number>(adjustmentWindow).fill(0);
  #next = 0;

  constructor(prng: Prng) {
    this.#prng = prng;
  }

  get own(): Coordinate {
    return this.#own;
  }

  /** Moves our point by a measured round trip. @returns false when the round trip or the other's coordinate is invalid. */
  measured(name: string, other: Coordinate, roundTrip: number): boolean {
    if (!isValid(other) || !(roundTrip >= 0 && roundTrip <= roundTripMax)) return false;
    const seconds = Math.max(this.#median(name, roundTrip), tiny);
    this.#pull(other, seconds);
    this.#adjust(other, seconds);
    const drift = distance(origin, this.#own);
    this.#push(-((drift / gravityRho) ** 2), origin);
    if (!isValid(this.#own)) this.#own = origin;
    return true;
  }

  forget(name: string): void {
    this.#recent.delete(name);
  }

  checkpoint() {
    return { own: this.#own, samples: [...this.#samples], next: this.#next, recent: [...this.#recent] };
  }

  restore({ own, samples, next, recent }: CheckpointOf<Vivaldi>): void {
    this.#own = own;
    this.#samples = [...samples];
    this.#next = next;
    this.#recent.clear();
    for (const [name, values] of recent) this.#recent.set(name, [...values]);
  }

  #median(name: string, roundTrip: number): number {
    const recent = this.#recent.get(name) ?? [];
    if (recent.length < 2) {
      this.#recent.set(name, [...recent, roundTrip]);
      return Math.max(recent[0] ?? 0, roundTrip);
    }
    const [a, b] = [recent.at(-2) as number, recent.at(-1) as number];
    // A new array of exactly three: one that grows by `push` takes five times the memory.
    this.#recent.set(name, [a, b, roundTrip]);
    return Math.max(Math.min(a, b), Math.min(Math.max(a, b), roundTrip));
  }

  #pull(other: Coordinate, seconds: number): void {
    const own = this.#own;
    const expected = distance(own, other);
    const wrongness = Math.abs(expected - seconds) / seconds;
    const weight = own.error / Math.max(own.error + other.error, tiny);
    const error = errorGain * weight * wrongness + own.error * (1 - errorGain * weight);
    this.#own = { ...own, error: Math.min(error, errorMax) };
    this.#push(forceGain * weight * (seconds - expected), other);
  }

  #adjust(other: Coordinate, seconds: number): void {
    this.#samples[this.#next] = seconds - rawDistance(this.#own, other);
    this.#next = (this.#next + 1) % adjustmentWindow;
    let sum = 0;
    for (const sample of this.#samples) sum += sample;
    this.#own = { ...this.#own, adjustment: sum / (2 * adjustmentWindow) };
  }

  /** Moves our point away from the other's, or towards it when the force is negative. */
  #push(force: number, other: Coordinate): void {
    const own = this.#own;
    const length = apart(own.vec, other.vec);
    const vec = [...own.vec];
    if (length > tiny) {
      const share = force / length;
      for (let i = 0; i < dimensions; i++)
        vec[i] = (vec[i] as number) + ((vec[i] as number) - (other.vec[i] as number)) * share;
    } else {
      for (const [i, part] of this.#anyDirection().entries()) vec[i] = (vec[i] as number) + part * force;
    }
    const height =
      length > tiny
        ? Math.max(((own.height + other.height) * force) / length + own.height, heightMin)
        : own.height;
    this.#own = { ...own, vec, height };
  }

  /** A random direction, to separate two members at the same point. */
  #anyDirection(): number[] {
    const vec = Array.from({ length: dimensions }, () => this.#prng.float() - 0.5);
    const length = Math.max(apart(vec, origin.vec), tiny);
    return vec.map((value) => value / length);
  }
}
