import { describe, expect, it } from 'vitest';
import { StreamWindow, type StreamWindowLimits, StreamWindows } from '../src/peer/stream-window.ts';

const limits: StreamWindowLimits = {
  streamBufferBytes: 1000,
  streamBufferBytesMax: 16_000,
  streamsBufferBytes: 40_000,
  inFlightDelayMs: 1,
};

/** Windows on a path of 10 ms: what is read within 21 is fast, and after 168 slow. */
function windows(changes: Partial<StreamWindowLimits> = {}): StreamWindows {
  const shared = new StreamWindows({ ...limits, ...changes });
  shared.times(0);
  shared.answered(0, 10);
  return shared;
}

/** The peer sends all that it may, and half of the window is read; the grant that the peer gets `ms` after the previous one. */
class Reading {
  readonly window: StreamWindow;
  #nowMs = 0;
  /** The window would have accepted exactly that much each time. */
  isHeldToIt = true;
  /** What the peer may still send, according to its grants. */
  credit: number;

  constructor(shared: StreamWindows) {
    this.window = new StreamWindow(shared, 0);
    this.credit = this.window.bytes;
  }

  half(ms: number): void {
    this.#nowMs += ms;
    this.isHeldToIt &&= this.window.hasRoom(this.credit) && !this.window.hasRoom(this.credit + 1);
    this.window.received(this.credit);
    this.credit = 0;
    this.window.consume(Math.ceil(this.window.bytes / 2) - this.window.unannounced);
    this.credit += this.window.grant(this.#nowMs).roomBytes;
  }

  halves(...times: number[]): readonly number[] {
    return times.map((ms) => {
      this.half(ms);
      return this.window.bytes;
    });
  }
}

describe('a stream’s window', () => {
  it('doubles when half of it is read within two round trips and an event-loop turn, at any size', () => {
    expect(new Reading(windows()).halves(21, 22, 21, 21, 60, 21)).toEqual([
      2000, 2000, 4000, 8000, 8000, 16_000,
    ]);
  });

  it('stays unchanged while no round-trip time is known, also on a new path', () => {
    expect(new Reading(new StreamWindows(limits)).halves(0, 0)).toEqual([1000, 1000]);
    const shared = windows();
    const reading = new Reading(shared);
    expect(reading.halves(1)).toEqual([2000]);
    shared.newPath();
    expect(reading.halves(1)).toEqual([2000]);
  });

  it('has a maximum, and starts no smaller than configured', () => {
    expect(new Reading(windows({ streamBufferBytesMax: 3000 })).halves(1, 1, 1)).toEqual([2000, 3000, 3000]);
    expect(new Reading(windows({ streamBufferBytesMax: 500 })).halves(1, 1)).toEqual([1000, 1000]);
  });

  it('is halved when reading half of it takes eight times the growth threshold, down to its initial size', () => {
    const reading = new Reading(windows());
    expect(reading.halves(1, 1, 168, 169, 500, 500)).toEqual([2000, 4000, 4000, 2000, 1000, 1000]);
    expect(reading.isHeldToIt).toBe(true);
  });

  it('grants the bytes read plus its growth, and less than was read while it shrinks', () => {
    const window = new StreamWindow(windows(), 0);
    window.received(1000);
    window.consume(600);
    expect(window.grant(1)).toEqual({ consumedBytes: 600, roomBytes: 1600 });
    window.received(1600);
    window.consume(1000);
    expect(window.grant(500)).toEqual({ consumedBytes: 1000, roomBytes: 0 });
    window.consume(500);
    expect(window.grant(501)).toEqual({ consumedBytes: 500, roomBytes: 1500 });
  });

  it('is not resized by a grant sent before half of it was read', () => {
    const window = new StreamWindow(windows(), 0);
    window.received(1000);
    window.consume(100);
    expect(window.grant(1)).toEqual({ consumedBytes: 100, roomBytes: 100 });
    expect(window.bytes).toBe(1000);
  });
});

describe('the stream windows of one peer', () => {
  const reach = (reading: Reading): number | undefined => reading.halves(1, 1, 1, 1, 1, 1, 1).at(-1);

  it('together grow by at most half of the shared limit', () => {
    const shared = windows({ streamBufferBytesMax: 100_000 });
    expect(reach(new Reading(shared))).toBe(21_000);
    expect(shared.grownBytes).toBe(20_000);
  });

  it('share that growth fairly: a stream with more returns it as it reads', () => {
    const shared = windows({ streamBufferBytesMax: 100_000 });
    const [first, second] = [new Reading(shared), new Reading(shared)];
    reach(first);
    // Nothing is left until the first is granted less.
    expect(second.halves(1)).toEqual([1000]);
    expect(first.halves(1, 1)).toEqual([11_000, 11_000]);
    expect(reach(second)).toBe(11_000);
    expect(shared.grownBytes).toBe(20_000);
  });

  it('reclaim the share of a closed stream', () => {
    const shared = windows();
    const [first, second] = [new Reading(shared), new Reading(shared)];
    reach(first);
    first.window.close();
    expect(shared.grownBytes).toBe(0);
    expect(reach(second)).toBe(16_000);
  });

  it('use the minimum round-trip time of ten seconds, sampled one at a time and intermittently', () => {
    const shared = new StreamWindows(limits);
    const sample = (atMs: number, ms: number): number | null => {
      expect(shared.times(atMs)).toBe(true);
      expect(shared.times(atMs)).toBe(false);
      shared.answered(atMs - 1, atMs);
      shared.answered(atMs, atMs + ms);
      expect(shared.times(atMs + ms + 99)).toBe(false);
      return shared.roundTripMs;
    };
    expect([sample(0, 30), sample(200, 10), sample(400, 30)]).toEqual([30, 10, 10]);
    expect([sample(10_200, 20)]).toEqual([20]);
  });

  it('are due for an update when half of the shared limit was read and not announced', () => {
    const shared = windows();
    const due: boolean[] = [];
    const open = Array.from({ length: 41 }, () => new StreamWindow(shared, 0));
    for (const window of open) {
      window.received(499);
      window.consume(499);
      due.push(window.isDue || shared.isDue);
    }
    expect(due.lastIndexOf(false)).toBe(39);
    expect(due.indexOf(true)).toBe(40);
    open[0]?.grant(1);
    open[1]?.close();
    expect(shared.unannouncedBytes).toBe(39 * 499);
  });
});
