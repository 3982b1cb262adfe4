/**
 * The figures of the SWIM paper for several pool sizes, and those of Lifeguard, in the simulator: counted in periods, rounds and
 * deaths, so they are the same on any machine.
 */
import { parseSwimConfig } from '@cluster/swim';
import { type BenchResult, type BenchRow, type Expectation, plainRow } from '../result.ts';
import { quantile } from '../statistics.ts';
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

interface PoolFigures {
  readonly size: number;
  readonly expectedPeriods: number;
  readonly meanPeriods: number;
  /** Standard error of the mean, as a share of it. */
  readonly error: number;
  readonly packets: number;
  /** 99th percentile, over all changes and members. */
  readonly rounds: number;
}

export function benchSim(options: SimBenchOptions, say: (line: string) => void): BenchResult {
  const figures = options.sizes.map((size) => {
    say(`${size} members`);
    return measurePool(size, options);
  });
  const slow = options.slow === null ? null : measureSlow(options.slow, say);
  const halfCut = measureHalfCut(options, say);
  return {
    name: 'sim',
    config: { ...options, network: 'one-way delay 1 ms on average, nothing lost', swim: 'defaults' },
    rows: [...figures.flatMap(rowsOf), ...(slow?.rows ?? []), ...halfCut.rows],
    notes: [
      `baseline: derived for this schedule of probes; e/(e - 1): the mean time to the first detection by the paper, which counts from the choice of the dead member and not from its death.`,
    ],
    expectations: [
      ...(figures.length === 0 ? [] : expectationsOf(figures)),
      ...(slow?.expectations ?? []),
      ...halfCut.expectations,
    ],
  };
}

interface Measured {
  readonly rows: readonly BenchRow[];
  readonly expectations: readonly Expectation[];
}

function measureSlow(slow: Experiment, say: (line: string) => void): Measured {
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

function measureHalfCut({ seed, halfCut }: SimBenchOptions, say: (line: string) => void): Measured {
  const common = { higherIsBetter: false, limit: null, ratioToLimit: null, spread: 0 };
  const rows: BenchRow[] = [];
  const expectations: Expectation[] = [];
  for (const size of halfCut.troubles.length === 0 ? [] : halfCut.sizes) {
    const found = halfCut.troubles.map((trouble) => {
      say(`${size} members, half cut off: ${trouble}`);
      const count = (config: (typeof rules)[keyof typeof rules]): number =>
        wrongDeaths(seed, size, halfCut, trouble, config);
      const [ours, memberlist] = [count(rules.ours), count(rules.memberlist)];
      const what = `${troubledOf(size, halfCut)} of ${size} asymmetrically partitioned (${trouble}): healthy ones declared dead`;
      rows.push({ ...common, case: what, unit: 'deaths told', ours, peers: { memberlist } });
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
  rows.push({ ...common, case: `${size} members: failure detected by all, mean`, unit: 's', ours, peers });
  expectations.push({
    what: `of ${size} members, a real death is known to all as soon as if each were believed at once, within ${burialTolerance * 100}%`,
    held: ours <= atOnce * (1 + burialTolerance),
  });
  return { rows, expectations };
}

function measurePool(size: number, { seed, kills, sightings }: SimBenchOptions): PoolFigures {
  const { probePeriodMs, gossipPeriodMs } = parseSwimConfig({ name: 'any' });
  // Pool formation is not measured here.
  const pool = new SwimPool({ seed, size, formed: true });
  const packets = packetsPerPeriod(pool, quietPeriods, probePeriodMs);
  const changes = Math.max(changesMin, Math.ceil(sightings / (size - 1)));
  const rounds = quantile(disseminations(pool, changes, gossipPeriodMs), 0.99);
  const periods = detections(pool, kills, probePeriodMs);
  const meanPeriods = periods.reduce((sum, one) => sum + one, 0) / periods.length;
  const variance = periods.reduce((sum, one) => sum + (one - meanPeriods) ** 2, 0) / (periods.length - 1);
  const error = Math.sqrt(variance / periods.length) / meanPeriods;
  return {
    size,
    expectedPeriods: expectedPeriods(size, dyingTogether(size)),
    meanPeriods,
    error,
    packets,
    rounds,
  };
}

const roundsMax = (size: number): number => 3 * Math.log2(size);

function rowsOf({
  size,
  expectedPeriods: expected,
  meanPeriods,
  error,
  packets,
  rounds,
}: PoolFigures): BenchRow[] {
  const common = { higherIsBetter: false, limit: null, peers: {}, ratioToLimit: null, spread: 0 };
  return [
    {
      ...common,
      case: `${size} members: death to first suspicion, mean`,
      unit: 'periods',
      ours: meanPeriods,
      limit: expected,
      peers: { 'e/(e - 1)': paperPeriods },
      ratioToLimit: expected / meanPeriods,
      // Half of it is displayed, as the error of the mean.
      spread: 2 * error,
    },
    {
      ...common,
      case: `${size} members: packets sent by a member`,
      unit: 'packets per period',
      ours: packets,
    },
    {
      ...common,
      case: `${size} members: a change known to all, 99th percentile`,
      unit: 'gossip rounds',
      ours: rounds,
      peers: { '3 log2 n': roundsMax(size) },
    },
  ];
}

function expectationsOf(figures: readonly PoolFigures[]): Expectation[] {
  const packets = figures.map((pool) => pool.packets);
  return [
    ...figures.flatMap(({ size, expectedPeriods: expected, meanPeriods, rounds }) => [
      {
        what: `of ${size} members, a death is suspected after the mean time derived, within ${detectionTolerance * 100}%`,
        held: Math.abs(meanPeriods / expected - 1) <= detectionTolerance,
      },
      {
        what: `of ${size} members, 99% hear of a change within 3 log2 n gossip rounds`,
        held: rounds <= roundsMax(size),
      },
    ]),
    {
      what: 'a member of a large pool sends no more packets per period than one of a small pool',
      held: Math.max(...packets) <= Math.min(...packets) * (1 + packetsTolerance),
    },
  ];
}
