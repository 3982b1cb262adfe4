/** What a night run consists of. One seed determines all other seeds, and the order of whatever does not fit into every run. */
import { join } from 'node:path';
import { Prng } from '@cluster/core';
import type { Stage, Task } from './task.ts';

/** In the order in which they run. The simulations can use any amount of time, so they come last and get what the others leave. */
export const nightParts = ['scale', 'nemesis', 'kills', 'tests', 'mutation', 'sim'] as const;
export type NightPart = (typeof nightParts)[number];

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
const timeLimit = (share: number): string[] => ['--seconds', clamp(share * 0.85 - 8, 1)];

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
  const args = (seconds: number): string[] => [
    'bench',
    'cluster',
    '--sizes',
    '100',
    '--cases',
    fitting(seconds).join(','),
    '--json',
  ];
  return [
    {
      name: 'scale',
      weight: 18,
      alone: true,
      secondsMin: 100,
      tasks: (seconds) => [{ name: '100-managers', args: () => args(seconds) }],
      omits: (seconds) => cases.filter((name) => !fitting(seconds).includes(name)),
      failures: /^ *DID NOT HOLD.*/gm,
      progress: /(?<=^100 managers, ).*/gm,
    },
  ];
}

const faultInjection = {
  alone: true,
  isSelfLimiting: true,
  secondsMin: 40,
  failures: /(?<=FAILED: ).*|^ *DID NOT HOLD.*/gm,
  // In CI, a scenario that cannot run is a failure.
  ...(process.env['CI'] === undefined && { skipped: /^0 held, 0 did not, [1-9]/m }),
} as const;
/** For starting the nodes of a scenario, and checking its history. */
const scenarioOverheadSeconds = 25;
const secondsPerKill = 3;

async function nemesis({ seed, seconds, out }: NightOptions): Promise<Stage[]> {
  const { scenarios } = await import('@cluster/nemesis');
  const tasks = scenarios.flatMap(({ name, fault }) =>
    (fault.kind === 'managers' ? [false, true] : [false]).map((isGreedy): Task => ({
      name: isGreedy ? `${name}-greedy` : name,
      args: (share) =>
        [
          ['nemesis', name],
          isGreedy ? ['--greedy', '--out', join(out, 'greedy')] : ['--out', out],
          [
            '--seconds',
            clamp(share - scenarioOverheadSeconds, 10, seconds),
            '--seed',
            String(seed),
            '--json',
          ],
        ].flat(),
    })),
  );
  return [{ ...faultInjection, name: 'nemesis', weight: 10, tasks: () => shuffled(tasks, seed) }];
}

function kills({ seed, kills: killsMax, out }: NightOptions): Stage[] {
  const tasks = ['kill-random-3', 'kill-random-5'].map((name): Task => ({
    name,
    args: (share) =>
      [
        ['nemesis', name, '--out', join(out, 'kills'), '--seed', String(seed), '--json'],
        ['--kills', clamp((share - scenarioOverheadSeconds) / secondsPerKill, 2, Math.ceil(killsMax / 2))],
      ].flat(),
  }));
  return [{ ...faultInjection, name: 'kills', weight: 4, tasks: () => shuffled(tasks, seed) }];
}

async function tests({ seed }: NightOptions): Promise<Stage[]> {
  const { nightFiles, seededFiles, seedShiftVariable, workspaceRoot } = await import('@cluster/check');
  const task = (name: string, files: readonly string[], shift = seed): Task => ({
    name,
    args: () => ['test', '--no-check', ...files],
    env: { [seedShiftVariable]: String(shift) },
    weight: files.length,
    repeat: (failure) => `${seedShiftVariable}=${shift} pnpm test --no-check ${failure.split(' ')[2] ?? ''}`,
  });
  const seeded = [...seededFiles(workspaceRoot())].map(([name, files]) => task(name, files));
  // Tests with the night tag keep the seeds of their file, as in CI. The sweeps give their worlds new ones.
  const slow = nightFiles(workspaceRoot()).map((file) =>
    task(file, [file], file.endsWith('.night.test.ts') ? seed : 0),
  );
  const vitest = {
    failures: /^TEST FAILED: .*/gm,
    progress: /(?<=^vitest total ).*/gm,
    skipped: /^vitest total 0 passed, 0 failed, \d+ skipped/m,
  };
  return [
    // Vitest itself runs the files of a package in parallel.
    {
      ...vitest,
      name: 'seeded',
      weight: 8,
      alone: true,
      secondsMin: 15,
      tasks: () => shuffled(seeded, seed),
    },
    { ...vitest, name: 'tests', weight: 22, alone: false, secondsMin: 30, tasks: () => shuffled(slow, seed) },
  ];
}

async function mutation({ seed }: NightOptions): Promise<Stage[]> {
  const { exportedMachines, workspaceRoot } = await import('@cluster/check');
  const tasks = (await exportedMachines(workspaceRoot())).map((exported): Task => {
    const name = `${exported.package}/${exported.machine.id}`;
    return { name, args: () => ['mutate', name, '--workers', '1', '--seed', String(seed)] };
  });
  return [
    {
      name: 'mutation',
      weight: 9,
      alone: false,
      secondsMin: 60,
      tasks: () => shuffled(tasks, seed),
      failures: /^survived: .*/gm,
      progress: /^\d+ of \d+ mutants \w+/gm,
    },
  ];
}

async function sim({ seed, seeds, out }: NightOptions): Promise<Stage[]> {
  const { clusterWorld, placementWorld, worldKinds } = await import('@cluster/worlds');
  const { fuzzTargets } = await import('@cluster/fuzz');
  const sweep = (name: string, count: number, world = name): Task => ({
    name,
    args: (share) =>
      [
        ['sim', world, '--seeds', `${seed}..${seed + Math.ceil(count) - 1}`],
        [...timeLimit(share), '--trace', join(out, 'failures'), '--json'],
      ].flat(),
    repeat: (failure) => `pnpm sim ${world} --seeds ${/Seed (\d+)/.exec(failure)?.[1] ?? seed}`,
  });
  const sweeps = [
    // A seed of whole nodes takes seconds, not milliseconds.
    { ...sweep(clusterWorld.name, seeds / 50), weight: 5 },
    { ...sweep(placementWorld.name, seeds / 25), weight: 3 },
    sweep('sql-concurrent', seeds / 100, './tools/fuzz/src/concurrent/world.ts'),
    ...shuffled(worldKinds, seed).map(({ name }) => sweep(name, seeds)),
  ];
  const models = ['beats', 'slot'].map((name): Task => ({ name, args: () => ['model', name] }));
  const fuzzers = fuzzTargets.map(({ name }): Task => ({
    name,
    args: (share) => ['fuzz', name, '--seed', String(seed), ...timeLimit(share), '--json'],
    weight: name.startsWith('sql') ? 3 : 1,
    repeat: (failure) =>
      `pnpm fuzz ${name} --seed ${seed} --inputs ${Number(/input (\d+)/.exec(failure)?.[1] ?? 0) + 1}`,
  }));
  return [
    {
      name: 'model',
      weight: 4,
      alone: false,
      secondsMin: 30,
      tasks: () => shuffled(models, seed),
      failures: /^.*invariant violated: .*/gm,
      progress: /^\d+ states/gm,
    },
    {
      name: 'fuzz',
      isSelfLimiting: true,
      weight: 5,
      alone: false,
      secondsMin: 15,
      tasks: () => shuffled(fuzzers, seed),
      failures: /^FUZZ_(?:CRASH|HANG).*/gm,
      progress: /\d+ inputs(?=, )/g,
      skipped: /needs \S+, which is not installed/,
    },
    {
      name: 'sim',
      isSelfLimiting: true,
      weight: 24,
      alone: false,
      secondsMin: 3,
      tasks: () => sweeps,
      failures: /(?<=^FAILED ).*/gm,
      progress: /(?<=^[\w-]+: )\d+ (?:of \d+ )?seeds.*/gm,
    },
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
  return stages;
}
