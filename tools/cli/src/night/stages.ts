/** What a night run consists of. One seed determines all other seeds, and the order of whatever does not fit into every run. */
import { join } from 'node:path';
import { Prng } from '@cluster/core';
import type { Stage, Task } from './task.ts';

export const nightParts = ['scale', 'nemesis', 'kills', 'tests', 'mutation', 'sim'] as const;
export type NightPart = (typeof nightParts)[number];

/**
 * The stages in the order in which they run, with their percentages of the first hour or of the time beyond it. Simulation finds most bugs,
 * and whole nodes can use any amount of time. So they end each period, where they use up what is left.
 */
const shares = {
  property: { period: 'first', weight: 5 },
  nemesis: { period: 'first', weight: 10 },
  fuzz: { period: 'first', weight: 20 },
  sim: { period: 'first', weight: 20 },
  nodes: { period: 'first', weight: 45 },
  scale: { period: 'beyond', weight: 10 },
  'more-nemesis': { period: 'again', weight: 15 },
  kills: { period: 'beyond', weight: 5 },
  seeded: { period: 'beyond', weight: 5 },
  tests: { period: 'beyond', weight: 30 },
  model: { period: 'beyond', weight: 2 },
  mutation: { period: 'beyond', weight: 13 },
  'more-nodes': { period: 'again', weight: 20 },
} as const;

const stage = (name: keyof typeof shares, rest: Omit<Stage, 'name' | 'period' | 'weight'>): Stage => ({
  name,
  ...shares[name],
  ...rest,
});

export interface NightOptions {
  readonly seed: number;
  /** The maximum number of seeds per world. */
  readonly seeds: number;
  /** The maximum duration of each fault scenario. */
  readonly seconds: number;
  /** The maximum number of SIGKILLs, half of them on three nodes and half on five. */
  readonly kills: number;
  readonly out: string;
}

const shuffled = <T>(items: readonly T[], seed: number): T[] =>
  Prng.fromSeed(seed, 'night').shuffle([...items]);

/** As an integer argument. The upper bound wins. */
const clamp = (value: number, min: number, max = Infinity): string =>
  String(Math.min(max, Math.max(min, Math.floor(value))));

/** For a command that stops by itself: it needs the rest of its share to start, and to finish its last seed. */
const timeLimit = (share: number, restSeconds = 8): string[] => ['--seconds', clamp(share - restSeconds, 1)];

/** How long phases take with 100 managers on two cores, with a margin: see docs/benchmarks/cluster.md. */
const phaseSeconds: Readonly<Record<string, number>> = {
  start: 120,
  kill: 160,
  restart: 480,
  'first-calls': 80,
};
const secondsOf = (phases: readonly string[]): number =>
  phases.reduce((sum, name) => sum + (phaseSeconds[name] ?? 45), 0);

async function scale({ seed }: NightOptions): Promise<Stage[]> {
  const { clusterDefaults } = await import('@cluster/bench');
  const cases = shuffled(clusterDefaults.cases, seed);
  const fitting = (seconds: number): string[] => {
    const chosen = ['start'];
    for (const name of cases) if (secondsOf([...chosen, name]) <= seconds) chosen.push(name);
    return chosen;
  };
  const managers = (seconds: number): Task => ({
    name: '100-managers',
    seconds: secondsOf(fitting(seconds)),
    args: () => ['bench', 'cluster', '--sizes', '100', '--cases', fitting(seconds).join(','), '--json'],
  });
  return [
    stage('scale', {
      alone: true,
      tasks: (seconds) => [managers(seconds)],
      omits: (seconds) => cases.filter((name) => !fitting(seconds).includes(name)),
      failures: /^ *DID NOT HOLD.*/gm,
      progress: /(?<=^100 managers, ).*/gm,
    }),
  ];
}

const faultInjection = {
  alone: true,
  failures: /(?<=FAILED: ).*|^ *DID NOT HOLD.*/gm,
  // In CI, a scenario that cannot run is a failure.
  ...(process.env['CI'] === undefined && { skipped: /^0 held, 0 did not, [1-9]/m }),
} as const;
/** For starting the nodes of a scenario, and checking its history. */
const scenarioOverheadSeconds = 25;
const scenarioSecondsMin = scenarioOverheadSeconds + 15;
const secondsPerKill = 3;

async function nemesis({ seed, seconds, out }: NightOptions): Promise<Stage[]> {
  const { scenarios } = await import('@cluster/nemesis');
  const tasks = scenarios.flatMap(({ name, fault }) =>
    (fault.kind === 'managers' ? [false, true] : [false]).map((isGreedy): Task => ({
      name: isGreedy ? `${name}-greedy` : name,
      seconds: scenarioSecondsMin,
      args: (share) =>
        [
          ['nemesis', name],
          isGreedy ? ['--greedy', '--out', join(out, 'greedy')] : ['--out', out],
          ['--seconds', clamp(share - scenarioOverheadSeconds, 10, seconds)],
          ['--seed', String(seed), '--json'],
        ].flat(),
    })),
  );
  return [
    stage('nemesis', { ...faultInjection, tasks: () => shuffled(tasks, seed) }),
    stage('more-nemesis', { ...faultInjection, tasks: () => shuffled(tasks, seed).toReversed() }),
  ];
}

function kills({ seed, kills: killsMax, out }: NightOptions): Stage[] {
  const tasks = ['kill-random-3', 'kill-random-5'].map((name): Task => ({
    name,
    seconds: scenarioSecondsMin,
    args: (share) =>
      [
        ['nemesis', name, '--out', join(out, 'kills'), '--seed', String(seed), '--json'],
        ['--kills', clamp((share - scenarioOverheadSeconds) / secondsPerKill, 2, Math.ceil(killsMax / 2))],
      ].flat(),
  }));
  return [stage('kills', { ...faultInjection, tasks: () => shuffled(tasks, seed) })];
}

/** For starting vitest, and transforming the modules. */
const vitestStartSeconds = 15;

async function tests({ seed }: NightOptions): Promise<Stage[]> {
  const check = await import('@cluster/check');
  const { seedShiftVariable } = check;
  const root = check.workspaceRoot();
  const costs = new check.TestCosts(root);
  const task = (name: string, files: readonly string[], seconds: number, shift = seed): Task => ({
    name,
    seconds: vitestStartSeconds + seconds,
    args: () => ['test', '--no-check', ...files],
    env: { [seedShiftVariable]: String(shift) },
    repeat: (failure) => `${seedShiftVariable}=${shift} pnpm test --no-check ${failure.split(' ')[2] ?? ''}`,
  });
  const tagged = new Set(check.nightFiles(root).filter((file) => check.hasNightTag(root, file)));
  const costOf = (file: string): number => costs.of(file) + (tagged.has(file) ? costs.ofTagged(file) : 0);
  const vitest = {
    failures: /^TEST FAILED: .*/gm,
    progress: /(?<=^vitest total ).*/gm,
    skipped: /^vitest total 0 passed, 0 failed, \d+ skipped/m,
  };
  /** One vitest process runs the files that fit, two at a time. */
  const shifted = (name: 'property' | 'seeded', files: readonly string[]): Stage => {
    const secondsFor = (chosen: readonly string[]): number =>
      Math.max(0, ...chosen.map(costOf), chosen.reduce((sum, file) => sum + costOf(file), 0) / 2);
    const fitting = (seconds: number): string[] => {
      const chosen: string[] = [];
      for (const file of shuffled(files, seed))
        if (vitestStartSeconds + secondsFor([...chosen, file]) <= seconds) chosen.push(file);
      return chosen;
    };
    return stage(name, {
      ...vitest,
      alone: true,
      tasks: (seconds) =>
        [fitting(seconds)].flatMap((some) =>
          some.length > 0 ? [task('files', some, secondsFor(some))] : [],
        ),
      omits: (seconds) => [fitting(seconds)].flatMap((some) => files.filter((file) => !some.includes(file))),
    });
  };
  // Tests that have moved out of CI keep their seeds. The sweeps give their worlds new ones.
  const slow = check
    .nightFiles(root)
    .map((file) => task(file, [file], costOf(file), check.isNightFile(file) ? seed : 0));
  const { property, scripted } = check.seededFiles(root);
  return [
    shifted('property', property),
    shifted('seeded', scripted),
    // A test that mostly waits takes much longer than its CPU time.
    stage('tests', { ...vitest, alone: false, hangSecondsMin: 1800, tasks: () => shuffled(slow, seed) }),
  ];
}

/** A machine's tests first run once without a mutant. */
const mutationSeconds = { baseline: 120, perMutant: 3 } as const;

async function mutation({ seed }: NightOptions): Promise<Stage[]> {
  const { exportedMachines, mutantsOf, workspaceRoot } = await import('@cluster/check');
  const tasks = (await exportedMachines(workspaceRoot())).map(({ package: owner, machine }): Task => ({
    name: `${owner}/${machine.id}`,
    seconds: mutationSeconds.baseline + mutationSeconds.perMutant * mutantsOf(owner, machine).length,
    args: () => ['mutate', `${owner}/${machine.id}`, '--workers', '1', '--seed', String(seed)],
  }));
  return [
    stage('mutation', {
      alone: false,
      tasks: () => shuffled(tasks, seed),
      failures: /^survived: .*/gm,
      progress: /^\d+ of \d+ mutants \w+/gm,
    }),
  ];
}

/** For bundling a world of whole nodes, and for its last seed. */
const nodesRestSeconds = 45;

async function sim({ seed, seeds, out }: NightOptions): Promise<Stage[]> {
  const { archiveWorld, clusterWorld, engineWorld, placementWorld, worldKinds } =
    await import('@cluster/worlds');
  const { fuzzTargets } = await import('@cluster/fuzz');
  const sweep = (name: string, count: number, { world = name, first = seed, rest = 8 } = {}): Task => ({
    name,
    seconds: rest + 2,
    args: (share) =>
      [
        ['sim', world, '--seeds', `${first}..${first + Math.ceil(count) - 1}`],
        [...timeLimit(share, rest), '--trace', join(out, 'failures'), '--json'],
      ].flat(),
    repeat: (failure) => `pnpm sim ${world} --seeds ${/Seed (\d+)/.exec(failure)?.[1] ?? first}`,
  });
  const sweeps = (tasks: readonly Task[]): Omit<Stage, 'name' | 'period' | 'weight'> => ({
    alone: false,
    tasks: () => tasks,
    failures: /(?<=^FAILED ).*/gm,
    progress: /(?<=^[\w-]+: )\d+ (?:of \d+ )?seeds.*/gm,
  });
  // Each of the two periods has half of the seeds.
  const half = Math.ceil(seeds / 2);
  const nodes = (first: number): Task[] =>
    [clusterWorld, placementWorld].map(({ name }) => sweep(name, half, { first, rest: nodesRestSeconds }));
  const worlds = [
    sweep('sql-concurrent', seeds / 100, { world: './tools/fuzz/src/concurrent/world.ts' }),
    sweep(archiveWorld.name, seeds / 10, { rest: 20 }),
    sweep(engineWorld.name, seeds / 20, { rest: 20 }),
    ...worldKinds.map(({ name }) => sweep(name, seeds)),
  ];
  const models = ['beats', 'slot'].map((name): Task => ({ name, seconds: 60, args: () => ['model', name] }));
  const fuzzers = fuzzTargets.map(({ name }): Task => {
    // A target's state depends on the inputs before the one that failed.
    const upTo = (failure: string): string[] => {
      const inputs = Number(/input (\d+)/.exec(failure)?.[1] ?? 0) + 1;
      return ['fuzz', name, '--seed', String(seed), '--inputs', String(inputs)];
    };
    const weight = name.startsWith('sql') ? 3 : 1;
    return {
      name,
      seconds: 10 * weight,
      args: (share) => ['fuzz', name, '--seed', String(seed), ...timeLimit(share), '--json'],
      repeat: (failure) => `pnpm ${upTo(failure).join(' ')}`,
      replay: (failure) => (failure.startsWith('FUZZ_HANG') ? upTo(failure) : undefined),
    };
  });
  return [
    stage('fuzz', {
      alone: false,
      tasks: () => shuffled(fuzzers, seed),
      failures: /^FUZZ_(?:CRASH|HANG).*/gm,
      progress: /\d+ inputs(?=, )/g,
      skipped: /needs \S+, which is not installed/,
    }),
    stage('sim', sweeps(shuffled(worlds, seed))),
    stage('nodes', sweeps(nodes(seed))),
    stage('model', {
      alone: false,
      tasks: () => shuffled(models, seed),
      failures: /^.*invariant violated: .*/gm,
      progress: /^\d+ states/gm,
    }),
    stage('more-nodes', sweeps(nodes(seed + half))),
  ];
}

const stagesOf: Readonly<Record<NightPart, (options: NightOptions) => Stage[] | Promise<Stage[]>>> = {
  scale,
  nemesis,
  kills,
  tests,
  mutation,
  sim,
};

export async function nightStages(parts: readonly string[], options: NightOptions): Promise<Stage[]> {
  const stages: Stage[] = [];
  for (const part of nightParts) if (parts.includes(part)) stages.push(...(await stagesOf[part](options)));
  const order = Object.keys(shares);
  return stages.toSorted((a, b) => order.indexOf(a.name) - order.indexOf(b.name));
}
