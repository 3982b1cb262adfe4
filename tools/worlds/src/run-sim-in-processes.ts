/** The `sim` command on several cores: it starts itself for parts of the seeds, and adds up their results. */
import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import type { SeedRange, SeedsReport } from './run-seeds.ts';
import { failurePrefix, progress } from './run-sim.ts';
import type { SimKind } from './sim-kind.ts';
import { planSim, type RunSimOptions } from './sim-plan.ts';
import { tellReports } from './sim-report.ts';
import { addCounts } from './world-kind.ts';

export interface ProcessesOptions extends RunSimOptions {
  /** How many run concurrently. */
  readonly workers: number;
  /** The program that has the `sim` command, with the arguments that come before the command. */
  readonly program: readonly string[];
}

/**
 * Each process gets several parts, so that fast ones can take more while a slow one finishes. Not too many: starting a
 * process takes as long as some tens of seeds.
 */
const partsPerWorker = 4;
const seedsPerPartMin = 50;
const errorsKept = 4000;

/** As `runSim`, with the same output for the same seeds. */
export async function runSimInProcesses(
  kinds: readonly SimKind[],
  names: readonly string[],
  options: ProcessesOptions,
): Promise<number> {
  const plan = planSim(kinds, names, options);
  if (plan === null) return 2;
  const { range, chosen, failures, err } = plan;
  const parts = split(range, options.workers * partsPerWorker);
  const tasks = chosen.flatMap((kind) => parts.map((part) => ({ kind, part })));
  const results = new Map(chosen.map((kind) => [kind, new Map<SeedRange, SeedsReport>()]));
  const told = new Map(chosen.map((kind) => [kind, progress(kind.name, err)]));
  const work = async (): Promise<void> => {
    for (let task = tasks.shift(); task !== undefined; task = tasks.shift()) {
      const { kind, part } = task;
      const done = results.get(kind) as Map<SeedRange, SeedsReport>;
      done.set(part, await runPart(options.program, kind, part, failures, err));
      const { seeds, violations } = sum(kind, [...done.values()]);
      told.get(kind)?.(seeds, range.last - range.first + 1, violations.length);
    }
  };
  await Promise.all(Array.from({ length: options.workers }, work));
  const reports = chosen.map((kind) => {
    const done = results.get(kind) as Map<SeedRange, SeedsReport>;
    return {
      name: kind.name,
      report: sum(
        kind,
        parts.map((part) => done.get(part) as SeedsReport),
      ),
    };
  });
  return tellReports(reports, plan);
}

/** Parts of about the same size; one alone where there are few seeds. */
function split({ first, last }: SeedRange, countMax: number): readonly SeedRange[] {
  const total = last - first + 1;
  const count = Math.min(countMax, Math.max(1, Math.floor(total / seedsPerPartMin)));
  const beginOf = (part: number): number => first + Math.floor((part * total) / count);
  return Array.from({ length: count }, (_, part) => ({ first: beginOf(part), last: beginOf(part + 1) - 1 }));
}

function sum(kind: SimKind, parts: readonly SeedsReport[]): SeedsReport {
  const coverage: Record<string, number> = {};
  for (const part of parts) addCounts(coverage, part.coverage);
  return {
    seeds: parts.reduce((total, { seeds }) => total + seeds, 0),
    steps: parts.reduce((total, { steps }) => total + steps, 0),
    coverage,
    missing: kind.mustHappen.filter((name) => (coverage[name] ?? 0) === 0),
    violations: parts.flatMap(({ violations }) => violations),
  };
}

function runPart(
  [command = '', ...before]: readonly string[],
  { name: world, bug }: SimKind,
  { first, last }: SeedRange,
  failures: string,
  err: (text: string) => void,
): Promise<SeedsReport> {
  const planted = bug === undefined ? [] : ['--bug', bug];
  const args = ['sim', world, '--seeds', `${first}..${last}`, '--trace', failures, '--json', ...planted];
  const child = spawn(command, [...before, ...args], { stdio: ['ignore', 'pipe', 'pipe'] });
  let said = '';
  let errors = '';
  child.stdout.setEncoding('utf8').on('data', (text: string) => (said += text));
  child.stderr
    .setEncoding('utf8')
    .on('data', (text: string) => (errors = (errors + text).slice(-errorsKept)));
  createInterface({ input: child.stderr }).on('line', (line) => {
    if (line.startsWith(failurePrefix)) err(`${line}\n`);
  });
  return new Promise((resolve, reject) => {
    child.once('error', reject);
    child.once('close', (code) => {
      if (code === 0 || code === 1) resolve(JSON.parse(said.trim().split('\n').at(-1) ?? '') as SeedsReport);
      else reject(new Error(`The seeds ${first} to ${last} of ${world} ended with code ${code}: ${errors}`));
    });
  });
}
