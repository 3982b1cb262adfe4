import { describe, expect, it } from 'vitest';
import { InFlight } from '../src/peer/in-flight.ts';

const minBytes = 262_144;
const frameBytes = 65_552;
const limits = { inFlightBytesMin: minBytes, inFlightDelayMs: 1 };

/** A path to a peer that delivers this much per millisecond, after half a round trip; acknowledgements take the other half. */
class Path {
  rate: number;
  roundTripMs: number;
  nowMs = 0;
  delivered = 0;
  boundBytesMax = 0;
  readonly inFlight = new InFlight(limits);
  #next = 1;
  #first = 1;
  #freeAtMs = 0;
  #frames: { readonly sequence: number; readonly acknowledgedAtMs: number }[] = [];

  constructor(rate: number, roundTripMs: number) {
    this.rate = rate;
    this.roundTripMs = roundTripMs;
  }

  /** The sender always has more. @returns bytes delivered a millisecond. */
  fill(forMs: number): number {
    const untilMs = this.nowMs + forMs;
    const before = this.delivered;
    for (; this.nowMs < untilMs; this.nowMs += 0.25) {
      this.#acknowledge();
      while (this.#bytes < this.inFlight.boundBytes) this.#write();
      this.inFlight.heldBack();
      this.boundBytesMax = Math.max(this.boundBytesMax, this.inFlight.boundBytes);
    }
    return (this.delivered - before) / forMs;
  }

  get #bytes(): number {
    return (this.#next - this.#first) * frameBytes;
  }

  #write(): void {
    this.#freeAtMs = Math.max(this.nowMs, this.#freeAtMs) + frameBytes / this.rate;
    this.inFlight.wrote(this.#next, this.#bytes, this.delivered, this.nowMs);
    this.#frames.push({ sequence: this.#next++, acknowledgedAtMs: this.#freeAtMs + this.roundTripMs });
  }

  #acknowledge(): void {
    const arrived = this.#frames.filter(({ acknowledgedAtMs }) => acknowledgedAtMs <= this.nowMs).length;
    if (arrived === 0) return;
    this.#frames.splice(0, arrived);
    this.#first += arrived;
    this.delivered += arrived * frameBytes;
    this.inFlight.acknowledged(this.#first, this.delivered, this.nowMs);
  }
}

describe('the in-flight limit', () => {
  it('doubles each round trip until the path is full, and stays at about twice the bandwidth-delay product', () => {
    const path = new Path(100_000, 40);
    // 4 MB fill it, sixteen times the minimum.
    path.fill(10 * 40);
    expect(path.fill(1000)).toBeGreaterThan(95_000);
    expect(path.inFlight.boundBytes).toBeGreaterThan(2 * 4_000_000);
    expect(path.boundBytesMax).toBeLessThan(2.3 * 4_000_000);
  });

  it('never falls below the minimum', () => {
    const path = new Path(1000, 20);
    expect(path.fill(5000)).toBeGreaterThan(950);
    expect(path.boundBytesMax).toBeLessThan(minBytes * 2.5);
  });

  it('does not grow with the queueing delay that it causes, and still fills a path that is always full', () => {
    const path = new Path(20_000, 40);
    path.fill(1000);
    expect(path.fill(60_000)).toBeGreaterThan(0.97 * 20_000);
    expect(path.boundBytesMax).toBeLessThan(2.3 * 800_000);
  });

  it('adapts when the bandwidth drops', () => {
    const path = new Path(100_000, 40);
    path.fill(1000);
    path.rate = 20_000;
    path.fill(4000);
    expect(path.inFlight.boundBytes).toBeLessThan(2.5 * 800_000);
    expect(path.fill(1000)).toBeGreaterThan(19_000);
  });

  it('adapts to a longer path once the old round-trip sample expires', () => {
    const path = new Path(100_000, 2);
    path.fill(1000);
    path.roundTripMs = 40;
    path.fill(11_000);
    expect(path.fill(1000)).toBeGreaterThan(95_000);
  });

  it('stays wide for one priority after a receiver pause, but not on a path that has become slow', () => {
    const inFlight = new InFlight(limits);
    let [sequence, total, nowMs] = [0, 0, 0];
    const round = (bytes: number, ms: number): number => {
      inFlight.wrote(++sequence, bytes, total, nowMs);
      inFlight.acknowledged(sequence + 1, (total += bytes), (nowMs += ms));
      return inFlight.wideBytes;
    };
    expect(round(1_000_000, 10)).toBe(3_200_000);
    expect(round(100_000, 40)).toBeGreaterThan(2_000_000);
    expect(round(3_000_000, 3000)).toBe(32_000);
  });

  it('takes no samples while little is in flight, and measures one frame at a time', () => {
    const inFlight = new InFlight(limits);
    expect(inFlight.wrote(1, 0, 0, 0)).toBe(false);
    expect(inFlight.wrote(2, minBytes / 4 - 1, 0, 0)).toBe(false);
    expect(inFlight.roundTripMs).toBeNull();
    expect(inFlight.wrote(3, minBytes / 4, 0, 5)).toBe(true);
    expect(inFlight.wrote(4, minBytes / 2, 0, 5)).toBe(false);
    inFlight.acknowledged(3, 70_000, 7);
    expect(inFlight.roundTripMs).toBeNull();
    inFlight.acknowledged(4, 80_000, 8);
    expect(inFlight.roundTripMs).toBe(3);
    expect(inFlight.wrote(5, minBytes / 2, 80_000, 9)).toBe(true);
  });

  it('does not mistake a burst of delayed acknowledgements for a faster path', () => {
    const inFlight = new InFlight(limits);
    inFlight.wrote(1, 0, 0, 0);
    // Everything up to the mark has been acknowledged before it is written, and is read after it.
    inFlight.wrote(2, 10_000_000, 0, 100);
    inFlight.acknowledged(3, 10_000_000, 101);
    expect(inFlight.boundBytes).toBeLessThan((10_000_000 / 100) * 3 + 1000);
  });
});
