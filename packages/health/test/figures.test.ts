/** Unit tests of the formulas and tables behind the statistics. */
import { Prng } from '@cluster/core';
import { describe, expect, it } from 'vitest';
import { PacketLoss } from '../src/core/packet-loss.ts';
import { RollingHistogram } from '../src/core/rolling-histogram.ts';
import { scoreOf } from '../src/core/score.ts';

describe('the one-minute histogram', () => {
  it('reports percentiles within 2.2 % at any magnitude', () => {
    const histogram = new RollingHistogram();
    const prng = Prng.fromSeed(3, 'times');
    const values = Array.from({ length: 20_000 }, () => 0.1 * 10 ** (4 * prng.float()));
    for (const value of values) histogram.add(value, 1000);
    const sorted = values.toSorted((a, b) => a - b);
    const figures = histogram.distribution(1000);
    expect(Math.abs((figures?.p50Ms ?? 0) / (sorted[9999] ?? 1) - 1)).toBeLessThan(0.022);
    expect(Math.abs((figures?.p99Ms ?? 0) / (sorted[19_799] ?? 1) - 1)).toBeLessThan(0.022);
    expect(figures).toMatchObject({ count: 20_000, maxMs: sorted.at(-1) });
    expect(figures?.averageMs).toBeCloseTo(values.reduce((sum, value) => sum + value, 0) / 20_000, 6);
  });

  it('drops older samples, and ignores invalid values', () => {
    const histogram = new RollingHistogram();
    expect(histogram.distribution(0)).toBeNull();
    histogram.add(5, 1000);
    for (const nonsense of [Number.NaN, -1, Infinity]) histogram.add(nonsense, 30_000);
    histogram.add(7, 45_000);
    expect(histogram.distribution(59_000)?.count).toBe(2);
    expect(histogram.distribution(61_000)).toMatchObject({ count: 1, averageMs: 7, p50Ms: 7 });
    // A clock that goes backwards drops no samples.
    expect(histogram.distribution(1000)?.count).toBe(1);
    expect(histogram.distribution(1e9)).toBeNull();
  });
});

describe('packet loss', () => {
  /** Datagrams and their acks over a path that loses each with this probability. */
  const run = (loss: PacketLoss, ratio: number, seed: number, rounds: number, fromMs = 0): number => {
    const prng = Prng.fromSeed(seed, 'loss');
    const passes = (): boolean => prng.float() >= ratio;
    let [lost, sent] = [0, 0];
    for (let round = 0; round < rounds; round++) {
      let answered = 0;
      for (let i = 0; i < 180; i++) {
        const [there, back] = [passes(), passes()];
        sent += there ? 2 : 1;
        lost += there ? (back ? 0 : 1) : 1;
        if (there && back) answered++;
      }
      loss.add({ sent: 180, answered }, fromMs + round * 15_000, 0);
    }
    return lost / sent;
  };

  it.each([0.01, 0.05, 0.1, 0.2])(
    'of %f is estimated to within half a percentage point after 20 minutes',
    (ratio) => {
      for (let seed = 0; seed < 6; seed++) {
        const loss = new PacketLoss();
        const truth = run(loss, ratio, seed, 80);
        expect(Math.abs((loss.ratio ?? 1) - truth)).toBeLessThan(0.005);
      }
    },
  );

  it('reflects a change within a minute, unaffected by older samples', () => {
    const loss = new PacketLoss();
    run(loss, 0.01, 1, 200);
    run(loss, 0.15, 2, 4, 3_000_000);
    expect(loss.ratio).toBeGreaterThan(0.12);
    expect(loss.isLossy).toBe(true);
    run(loss, 0, 3, 4, 3_060_000);
    expect(loss.ratio).toBe(0);
    expect(loss.isLossy).toBe(false);
  });

  it('is unknown until the first round is over', () => {
    const loss = new PacketLoss();
    loss.add({ sent: 6, answered: 6 }, 0, 15_000);
    loss.add({ sent: 6, answered: 5 }, 10_000, 15_000);
    expect(loss.ratio).toBeNull();
    loss.add({ sent: 6, answered: 6 }, 15_000, 15_000);
    expect(loss.ratio).toBeCloseTo(1 - Math.sqrt(17 / 18), 10);
  });
});

describe('a score', () => {
  it('is 1 for a perfect path, and reports the penalty of each component', () => {
    expect(scoreOf(0, 0, 0)).toEqual({
      score: 1,
      components: { latency: 0, loss: 0, bandwidth: 0, failures: 0 },
    });
    const { score, components } = scoreOf(20, 5, 0.02, { capacityMbps: 5, failureRatio: 0.25 });
    expect(components).toMatchObject({ bandwidth: 0.25, failures: 0.25 });
    const off = Object.values(components).reduce((sum, part) => sum + part, 0);
    expect(score).toBeCloseTo(1 - off, 10);
    expect(scoreOf(5000, 0, 1).score).toBe(0);
  });
});
