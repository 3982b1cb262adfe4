/** The nightly tests, as commands that each report success by their exit code. */
import { spawn } from 'node:child_process';
import { createWriteStream } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';

export const nightParts = ['sim', 'tests', 'nemesis', 'kills', 'scale', 'mutation'] as const;
export type NightPart = (typeof nightParts)[number];

export interface NightOptions {
  /** Seeds per world, starting at 1. */
  readonly seeds: number;
  /** Of each scenario of the nemesis. */
  readonly seconds: number;
  /** Number of SIGKILLs, half of them on three nodes and half on five. */
  readonly kills: number;
}

export interface NightCommand {
  readonly name: string;
  readonly part: NightPart;
  readonly args: readonly string[];
  /** Runs with nothing else: real processes have real timeouts, which CPU contention would trigger. */
  readonly alone: boolean;
}

export interface NightResult {
  readonly command: string;
  readonly ok: boolean;
  readonly seconds: number;
  /** Its output, including its last line of JSON. */
  readonly log: string;
}

/** Small enough that an interrupted run has results, large enough to reach every coverage goal. */
const seedsAtOnce = 1000;

export function nightCommands({ seeds, seconds, kills }: NightOptions, out: string): NightCommand[] {
  const ranges = Array.from({ length: Math.ceil(seeds / seedsAtOnce) }, (_, i) => {
    const first = i * seedsAtOnce + 1;
    return `${first}..${Math.min(first + seedsAtOnce - 1, seeds)}`;
  });
  const nemesis = (...args: readonly string[]): string[] => ['nemesis', ...args, '--out', out, '--json'];
  return [
    ...['raft', 'manager'].flatMap((world) =>
      ranges.map((range) => ({
        name: `sim-${world}-${range}`,
        part: 'sim' as const,
        args: ['sim', world, '--seeds', range, '--trace', join(out, 'failures'), '--json'],
        alone: false,
      })),
    ),
    {
      name: 'sim-cluster',
      part: 'sim',
      // A seed of whole nodes takes seconds, not milliseconds.
      args: [
        'sim',
        'cluster',
        '--seeds',
        `1..${Math.ceil(seeds / 50)}`,
        '--trace',
        join(out, 'failures'),
        '--json',
      ],
      alone: false,
    },
    {
      name: 'fuzz-sql-concurrent',
      part: 'sim',
      args: [
        'sim',
        './tools/fuzz/src/concurrent/world.ts',
        '--seeds',
        `1..${Math.ceil(seeds / 100)}`,
        '--json',
      ],
      alone: false,
    },
    ...['beats', 'slot'].map((model) => ({
      name: `model-${model}`,
      part: 'sim' as const,
      args: ['model', model],
      alone: false,
    })),
    ...Object.entries({
      sql: 100_000,
      'sql-guards': 20_000,
      'sql-differential': 20_000,
      'sql-differential-single': 100_000,
      'sql-differential-sqlite3': 20_000,
    }).map(([target, inputs]) => ({
      name: `fuzz-${target}`,
      part: 'sim' as const,
      args: ['fuzz', target, '--inputs', String(inputs), '--json'],
      alone: false,
    })),
    { name: 'tests', part: 'tests', args: ['test', '--all', '--no-check', '--json'], alone: true },
    { name: 'nemesis', part: 'nemesis', args: nemesis('--seconds', String(seconds)), alone: true },
    {
      name: 'nemesis-greedy',
      part: 'nemesis',
      args: nemesis('--greedy', '--seconds', String(seconds)),
      alone: true,
    },
    {
      name: 'nemesis-kills',
      part: 'kills',
      args: nemesis('kill-random', '--kills', String(Math.ceil(kills / 2))),
      alone: true,
    },
    { name: 'scale', part: 'scale', args: ['bench', 'cluster', '--sizes', '100', '--json'], alone: true },
    // It starts one worker per core.
    { name: 'mutation', part: 'mutation', args: ['mutate', '--json'], alone: true },
  ];
}

/** Runs one command of this program; @returns its exit code. */
export type RunCommand = (args: readonly string[], log: string) => Promise<number>;

/** As this process was started, with other arguments. */
export const runAsThis: RunCommand = (args, log) =>
  new Promise((resolve, reject) => {
    const [, program = ''] = process.argv;
    const child = spawn(process.execPath, [...process.execArgv, program, ...args], {
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    const file = createWriteStream(log);
    child.stdout.pipe(file, { end: false });
    child.stderr.pipe(file, { end: false });
    child.once('error', reject);
    // Termination by a signal is a failure too.
    child.once('close', (code) => file.end(() => resolve(code ?? 1)));
  });

/** Runs all commands, even after a failure: the exclusive ones sequentially, the others `jobs` at a time. */
export async function runNight(
  commands: readonly NightCommand[],
  { out, jobs, run, say }: { out: string; jobs: number; run: RunCommand; say: (line: string) => void },
): Promise<readonly NightResult[]> {
  await mkdir(out, { recursive: true });
  const results = new Map<NightCommand, NightResult>();
  const workThrough = async (left: NightCommand[]): Promise<void> => {
    for (let next = left.shift(); next !== undefined; next = left.shift()) {
      const log = join(out, `${next.name}.log`);
      const command = next.args.join(' ');
      const beganMs = performance.now();
      const ok = (await run(next.args, log)) === 0;
      const seconds = Math.round((performance.now() - beganMs) / 1000);
      results.set(next, { command, ok, seconds, log });
      say(`${ok ? 'passed' : 'FAILED'}: ${command} (${seconds} s; ${log})`);
    }
  };
  const together = commands.filter(({ alone }) => !alone);
  await Promise.all(Array.from({ length: jobs }, () => workThrough(together)));
  await workThrough(commands.filter(({ alone }) => alone));
  return commands.flatMap((command) => results.get(command) ?? []);
}
