import { describe, expect, test } from 'vitest';
import { detections, disseminations, packetsPerPeriod } from '../src/sim/figures.ts';
import { falsePositives, lifeguardExperiment } from '../src/sim/false-positives.ts';
import { expectedPeriods } from '../src/sim/first-detection.ts';
import { Happenings } from '../src/sim/happenings.ts';
import { SwimPool } from '../src/sim/pool.ts';
import { quantile } from '../src/statistics.ts';

describe('a pool in the simulator', () => {
  test('that is pre-formed behaves like one formed by joins: every member learns of a death, a join and an event', () => {
    const pool = new SwimPool({ seed: 1, size: 24, formed: true });
    expect(pool.isWell).toBe(true);
    const happenings = new Happenings(pool, 20_000);
    expect(happenings.missing).not.toEqual([]);
    pool.world.runFor(20_000);
    expect(happenings.missing).toEqual([]);
  });

  // The standard error of this mean is 2.6%; the command counts three times as many deaths.
  test('of eight suspects a dead member after the analytically derived mean time', () => {
    const periods = detections(new SwimPool({ seed: 1, size: 8 }), 300, 1000);
    const mean = periods.reduce((sum, one) => sum + one, 0) / periods.length;
    expect(Math.abs(mean / expectedPeriods(8) - 1)).toBeLessThan(0.05);
  }, 240_000);

  // With memberlist's retransmit count, one of the ninety joins missed a member, which had to wait for push/pull.
  test('of ninety that start simultaneously converges by gossip alone', () => {
    const config = { pushPullPeriodMs: 3_600_000, metadata: { enabled: false } };
    const pool = new SwimPool({ seed: 2, size: 90, startWithinMs: 2000, config });
    expect(() => pool.await('a whole pool', () => pool.isWhole, 8000)).not.toThrow();
  });

  test('with one slow member in eight has fifty times fewer false positives than plain SWIM', () => {
    const experiment = { ...lifeguardExperiment, blockMs: [4096], intervalMs: [16, 1024], seeds: [1] };
    const swim = falsePositives(experiment, 'SWIM').atHealthy;
    expect(swim).toBeGreaterThanOrEqual(50);
    expect(falsePositives(experiment, 'Lifeguard').atHealthy).toBeLessThanOrEqual(swim / 50);
  });

  test.each([8, 32])('of %i sends two packets per member and period: a ping and an ack', (size) => {
    const packets = packetsPerPeriod(new SwimPool({ seed: 1, size }), 10, 1000);
    expect(packets).toBeGreaterThan(1.9);
    expect(packets).toBeLessThan(2.1);
  });

  test.each([5, 8, 32])(
    'of %i disseminates a change within 3 log2 n gossip rounds at the 99th percentile',
    (size) => {
      const rounds = disseminations(new SwimPool({ seed: 1, size }), Math.ceil(400 / size), 200);
      expect(rounds).toHaveLength(Math.ceil(400 / size) * (size - 1));
      expect(quantile(rounds, 0.99)).toBeLessThan(3 * Math.log2(size));
    },
    60_000,
  );
});
