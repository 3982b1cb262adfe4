/**
 * The figures of the SWIM paper for several pool sizes, and those of Lifeguard, in the simulator: counted in periods, rounds and
 * deaths, so they are the same on any machine.
 */
import { parseSwimConfig } from '@cluster/swim/support';
import type { Say } from '../measure.ts';
import {
  type BenchResult,
  type BenchRow,
  combined,
  type Expectation,
  type Measured,
  plainRow,
} from '../result.ts';
import { mean, quantile, sum } from '../statistics.ts';
import {
  type Experiment,
  falsePositives,
  lifeguardExperiment,
  type Variant,
  variants,
} from './false-positives.ts';
import {
  type HalfCutOptions,
  meanBurialSeconds,
  rules,
  troubledOf,
  type TroubleName,
  troubles,
  wrongDeaths,
} from './half-cut.ts';
import { detections, disseminations, dyingTogether, packetsPerPeriod } from './figures.ts';
import { expectedPeriods, paperPeriods } from './first-detection.ts';
import { SwimPool } from './pool.ts';

export interface SimBenchOptions {
  readonly seed: number;
  /** Members of each pool. */
  readonly sizes: readonly number[];
  /** Members killed per pool. */
  readonly kills: number;
  /** How many times per pool a member is observed to learn of a tag change, over at least a dozen changes. */
  readonly sightings: number;
  /** Null: left out. */
  readonly slow: Experiment | null;
  readonly halfCut: HalfCutOptions;
}

export const simDefaults: SimBenchOptions = {
  seed: 1,
  sizes: [8, 16, 32, 64, 128, 256, 512, 1000],
  // The standard error of a mean of so many is 1.9% of it.
  kills: 700,
  sightings: 2000,
  slow: lifeguardExperiment,
  halfCut: {
    sizes: [100, 1000],
    share: 0.01,
    durationMs: 600_000,
    troubles: Object.keys(troubles) as TroubleName[],
    deaths: 100,
  },
};
export const simQuick: SimBenchOptions = {
  seed: 1,
  sizes: [8],
  kills: 400,
  sightings: 140,
  slow: { ...lifeguardExperiment, blockMs: [4096], intervalMs: [16, 1024], seeds: [1] },
  halfCut: {
    sizes: [20],
    share: 0.01,
    durationMs: 60_000,
    troubles: ['heard by nobody, off and on'],
    deaths: 5,
  },
};

const detectionTolerance = 0.05;
const packetsTolerance = 0.05;
// Two means of a hundred deaths may differ this much by chance.
const burialTolerance = 0.1;
const quietPeriods = 10;
const changesMin = 12;
// What Lifeguard's authors found.
const fewerTimes = 50;

export function benchSim(options: SimBenchOptions, say: Say): BenchResult {
  const pools = options.sizes.map((size) => {
    say(`${size} members`);
    return measurePool(size, options);
  });
  const parts: Measured[] = [...pools];
  if (pools.length > 0) {
    const packets = pools.map((pool) => pool.packets);
    const what = 'a member of a large pool sends no more packets per period than one of a small pool';
    const held = Math.max(...packets) <= Math.min(...packets) * (1 + packetsTolerance);
    parts.push({ rows: [], expectations: [{ what, held }] });
  }
  if (options.slow !== null) parts.push(measureSlow(options.slow, say));
  parts.push(measureHalfCut(options, say));
  return {
    name: 'sim',
    config: { ...options, network: 'one-way delay 1 ms on average, nothing lost', swim: 'defaults' },
    ...combined(parts),
    notes: [
      `baseline: derived for this schedule of probes; e/(e - 1): the mean time to the first detection by the paper, which counts from the choice of the dead member and not from its death.`,
    ],
  };
}

function measureSlow(slow: Experiment, say: Say): Measured {
  const deaths = Object.fromEntries(
    (Object.keys(variants) as Variant[]).map((variant) => {
      say(`slow members: ${variant}`);
      return [variant, falsePositives(slow, variant)] as const;
    }),
  ) as Deaths;
  return { rows: lifeguardRows(slow, deaths), expectations: [lifeguardExpectation(deaths)] };
}

type Deaths = Readonly<Record<Variant, ReturnType<typeof falsePositives>>>;

function lifeguardRows({ size, slow }: Experiment, deaths: Deaths): BenchRow[] {
  const { Lifeguard, ...others } = deaths;
  const row = (name: string, count: (variant: Deaths[Variant]) => number): BenchRow =>
    plainRow(
      `${slow} slow of ${size}: healthy ones declared dead, ${name}`,
      'deaths told',
      count(Lifeguard),
      { peers: Object.fromEntries(Object.entries(others).map(([variant, one]) => [variant, count(one)])) },
    );
  return [row('at healthy ones', ({ atHealthy }) => atHealthy), row('at any', ({ atAny }) => atAny)];
}

const lifeguardExpectation = ({ SWIM, Lifeguard }: Deaths): Expectation => ({
  what: `of healthy members, healthy ones declare dead at least ${fewerTimes} times fewer than by plain SWIM`,
  held: SWIM.atHealthy >= fewerTimes && Lifeguard.atHealthy <= SWIM.atHealthy / fewerTimes,
});

function measureHalfCut({ seed, halfCut }: SimBenchOptions, say: Say): Measured {
  const rows: BenchRow[] = [];
  const expectations: Expectation[] = [];
  for (const size of halfCut.troubles.length === 0 ? [] : halfCut.sizes) {
    const found = halfCut.troubles.map((trouble) => {
      say(`${size} members, half cut off: ${trouble}`);
      const count = (config: (typeof rules)[keyof typeof rules]): number =>
        wrongDeaths(seed, size, halfCut, trouble, config);
      const [ours, memberlist] = [count(rules.ours), count(rules.memberlist)];
      const what = `${troubledOf(size, halfCut)} of ${size} asymmetrically partitioned (${trouble}): healthy ones declared dead`;
      rows.push(plainRow(what, 'deaths told', ours, { peers: { memberlist } }));
      return ours;
    });
    expectations.push({
      what: `of ${size} members, no healthy one is declared dead by another because of an asymmetric partition`,
      held: found.every((deaths) => deaths === 0),
    });
  }
  const [size] = halfCut.sizes;
  if (size === undefined || halfCut.deaths === 0) return { rows, expectations };
  say(`${size} members, real deaths`);
  const seconds = (config: Parameters<typeof meanBurialSeconds>[3]): number =>
    meanBurialSeconds(seed, size, halfCut.deaths, config);
  const [ours, atOnce] = [seconds({}), seconds({ deathNeedsSuspicion: false })];
  const peers = { 'deaths believed at once': atOnce };
  rows.push(plainRow(`${size} members: failure detected by all, mean`, 's', ours, { peers }));
  expectations.push({
    what: `of ${size} members, a real death is known to all as soon as if each were believed at once, within ${burialTolerance * 100}%`,
    held: ours <= atOnce * (1 + burialTolerance),
  });
  return { rows, expectations };
}

function measurePool(
  size: number,
  { seed, kills, sightings }: SimBenchOptions,
): Measured & { readonly packets: number } {
  const { probePeriodMs, gossipPeriodMs } = parseSwimConfig({ name: 'any' });
  // Pool formation is not measured here.
  const pool = new SwimPool({ seed, size, formed: true });
  const packets = packetsPerPeriod(pool, quietPeriods, probePeriodMs);
  const changes = Math.max(changesMin, Math.ceil(sightings / (size - 1)));
  const rounds = quantile(disseminations(pool, changes, gossipPeriodMs), 0.99);
  const periods = detections(pool, kills, probePeriodMs);
  const meanPeriods = mean(periods);
  const variance = sum(periods.map((one) => (one - meanPeriods) ** 2)) / (periods.length - 1);
  const standardError = Math.sqrt(variance / periods.length);
  const expected = expectedPeriods(size, dyingTogether(size));
  const roundsMax = 3 * Math.log2(size);
  return {
    packets,
    rows: [
      plainRow(`${size} members: death to first suspicion, mean`, 'periods', meanPeriods, {
        limit: expected,
        peers: { 'e/(e - 1)': paperPeriods },
        // Half of it is displayed, as the error of the mean.
        spread: (2 * standardError) / meanPeriods,
      }),
      plainRow(`${size} members: packets sent by a member`, 'packets per period', packets),
      plainRow(`${size} members: a change known to all, 99th percentile`, 'gossip rounds', rounds, {
        peers: { '3 log2 n': roundsMax },
      }),
    ],
    expectations: [
      {
        what: `of ${size} members, a death is suspected after the mean time derived, within ${detectionTolerance * 100}%`,
        held: Math.abs(meanPeriods / expected - 1) <= detectionTolerance,
      },
      {
        what: `of ${size} members, 99% hear of a change within 3 log2 n gossip rounds`,
        held: rounds <= roundsMax,
      },
    ],
  };
}
