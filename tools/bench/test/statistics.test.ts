import { describe, expect, it } from 'vitest';
import { pairedRatio, quantile, renderBench, summarize } from '@cluster/bench';
import { pairedRow, slowerThanBefore } from '../src/result.ts';
import { medianInterval } from '../src/statistics.ts';

describe('a paired ratio', () => {
  it('is the median of the ratios, not the ratio of the medians, so a noisy neighbour that slows one pair does not change it', () => {
    // The machine was half as fast in the second pair, and a third as fast in the last.
    const { median, interval } = pairedRatio([90, 45, 90, 30], [100, 50, 100, 33.3], true);
    expect(median).toBeCloseTo(0.9, 3);
    expect(interval[0]).toBeCloseTo(0.9, 3);
    expect(interval[1]).toBeCloseTo(0.9, 2);
  });

  it('is below 1 when ours takes longer', () => {
    expect(pairedRatio([2, 2, 2], [1, 1, 1], false)).toEqual({ median: 0.5, interval: [0.5, 0.5] });
  });

  it('rejects samples of unequal length', () => {
    expect(() => pairedRatio([1, 2], [1], true)).toThrow(RangeError);
  });
});

describe('the confidence interval of a median', () => {
  // For 95 %, by the binomial distribution: the second of 10 (97.9 %), the third of 12 (96.1 %), the sixth of 20 (95.9 %).
  it.each([
    [3, 1, 3],
    [6, 1, 6],
    [8, 1, 8],
    [9, 2, 8],
    [10, 2, 9],
    [12, 3, 10],
    [20, 6, 15],
  ])('of %i runs spans ranks %i to %i', (count, from, to) => {
    expect(medianInterval(Array.from({ length: count }, (_, i) => i + 1))).toEqual([from, to]);
  });

  it('of an empty sample is NaN', () => {
    expect(medianInterval([])).toEqual([Number.NaN, Number.NaN]);
  });
});

describe('a quantile', () => {
  it.each([
    [[1, 2, 3, 4, 5], 0.5, 3],
    [[1, 2, 3, 4], 0.5, 2.5],
    [[10, 20], 0.9, 19],
    [[7], 0.99, 7],
  ])('of %j at %f is %f', (sorted, share, expected) => {
    expect(quantile(sorted, share)).toBeCloseTo(expected, 10);
  });

  it('of an empty sample is NaN, and so is its summary', () => {
    expect(quantile([], 0.5)).toBeNaN();
    expect(summarize([]).median).toBeNaN();
  });
});

const cellsOf = (line: string): readonly string[] =>
  line
    .split('|')
    .slice(1, -1)
    .map((cell) => cell.trim());

describe('a table', () => {
  const row = { case: 'puts', unit: 'puts/s', higherIsBetter: true, ours: 1234.5, spread: 0.1 } as const;

  it("shows the quartiles of the ratio, and a peer's result for the case", () => {
    const text = renderBench({
      name: 'raft',
      config: {},
      rows: [
        {
          ...row,
          limit: 2000,
          peers: { etcd: 500, libraft: 4000 },
          peerRatios: { libraft: { median: 0.3, interval: [0.25, 0.35] } },
          ratioToLimit: 0.62,
          ratioInterval: [0.6, 0.65],
        },
      ],
    });
    const line = text.split('\n').find((one) => one.startsWith('| puts')) ?? '';
    expect(cellsOf(line)).toEqual([
      'puts',
      'puts/s, more is better',
      '1235',
      '5%',
      '2000',
      '0.62 (0.60-0.65)',
      '500 (ours 2.5x)',
      '4000 (ours 0.30x, 0.25-0.35)',
    ]);
  });

  it("pairs a peer's rounds with ours, unless it skipped some or measured nothing", () => {
    const peers = { all: [10, 40, 10], fewer: [5], nothing: [0, 0, 0] };
    const rows = [pairedRow({ ...row, ours: [10, 20, 30], limit: [], peers })];
    const line = renderBench({ name: 'raft', config: {}, rows })
      .split('\n')
      .find((one) => one.startsWith('| puts'));
    expect(cellsOf(line ?? '').slice(-3)).toEqual(['10 (ours 1.00x, 0.75-2.00)', '5 (ours 4.0x)', '0']);
  });

  it('names the other checkout, and marks rows as slower if their entire interval is below 1', () => {
    const of = (name: string, ratioToLimit: number, ratioInterval: readonly [number, number]) => ({
      ...row,
      case: name,
      limit: 1200,
      peers: {},
      ratioToLimit,
      ratioInterval,
    });
    const slow = of('puts', 0.9, [0.85, 0.99]);
    const rows = [slow, of('reads', 0.97, [0.9, 1]), of('posts', 1.2, [1.1, 1.3])];
    const text = renderBench({ name: 'raft', config: {}, rows, limitName: 'before' });
    const heads = cellsOf(text.split('\n').find((line) => line.startsWith('| case')) ?? '');
    expect(heads).toEqual(['case', 'unit', 'ours', '±', 'before', 'of before']);
    expect(slowerThanBefore(rows)).toBe('Slower than before: puts.');
    expect(slowerThanBefore(rows.slice(1))).toContain('No row is significantly slower');
  });

  it('has a dash where there is no baseline, a blank where a peer lacks the case, and the notes at the end', () => {
    const text = renderBench({
      name: 'raft',
      config: {},
      rows: [
        { ...row, limit: null, peers: {}, ratioToLimit: null },
        { ...row, case: 'reads', limit: null, peers: { etcd: 1 }, ratioToLimit: null },
      ],
      notes: ['1 peer skipped: nats.js, for nats-server is not installed here.'],
    });
    const line = text.split('\n').find((one) => one.startsWith('| puts')) ?? '';
    expect(cellsOf(line)).toEqual(['puts', 'puts/s, more is better', '1235', '5%', '-', '-', '']);
    expect(text).toContain('1 peer skipped: nats.js');
    expect(text.trimEnd().endsWith('not installed here.')).toBe(true);
  });
});
