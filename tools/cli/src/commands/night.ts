import { randomInt } from 'node:crypto';
import { mkdir, writeFile } from 'node:fs/promises';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { Command } from 'commander';
import { chosenFrom, integer, type MakeCommand } from '@cluster/cli/internal';
import { planNight } from '../night/plan.ts';
import { runProcessTree } from '../night/process-tree.ts';
import { resultLines, summaryLines } from '../night/report.ts';
import { runNight } from '../night/schedule.ts';
import { type NightOptions, nightParts, nightStages } from '../night/stages.ts';

interface Options extends Omit<NightOptions, 'seed'> {
  readonly minutes: number;
  readonly seed?: number;
  readonly jobs: number;
  readonly json?: boolean;
}

const seedMax = 1_000_000_000;
const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

export const nightCommand: MakeCommand = ({ out: write, err }, done) =>
  new Command('night')
    .description(
      'search for bugs with new seeds, within a time budget: simulations, fuzzing and fault injection in the first hour; after it or by name, 100 managers, slow test files, models and mutation testing',
    )
    .argument('[parts...]', `${nightParts.join(', ')}; default: what fits`)
    .option('--minutes <n>', 'time budget, which the parts share', integer(1, 10_080), 480)
    .option('--seed <n>', 'determines all seeds, and what runs first (default: random)', integer(1, seedMax))
    .option('--seeds <n>', 'maximum number of seeds for each world', integer(1, 1_000_000), 20_000)
    .option('--seconds <s>', 'maximum duration of fault injection in each scenario', integer(5, 3600), 60)
    .option('--kills <n>', 'maximum number of SIGKILLs to inject', integer(1, 100_000), 500)
    .option(
      '--jobs <n>',
      'number of concurrent simulations or test files',
      integer(1, 64),
      availableParallelism(),
    )
    .option('--out <directory>', 'directory for logs, traces and histories', join('.cluster', 'night'))
    .option('--json', 'print one line of JSON at the end; everything else goes to standard error')
    .action(async (names: string[], options: Options) => {
      const { minutes, seed = randomInt(1, seedMax), jobs, out, json } = options;
      // `performance.now()` counts from the start of the process, so the budget includes loading it.
      const endMs = minutes * 60_000;
      const parts = chosenFrom(nightParts, names.length === 0 ? nightParts : names, 'part');
      const say = (...lines: readonly string[]): void => (json ? err : write)(`${lines.join('\n')}\n`);
      const title = ['pnpm night', ...names, `--minutes ${minutes} --seed ${seed}`].join(' ');
      say(title);
      const stages = await nightStages(parts, { ...options, seed });
      const plan = planNight(stages, { seconds: minutes * 60, jobs, areNamed: names.length > 0 });
      await mkdir(out, { recursive: true });
      const interruption = new AbortController();
      const interrupt = (): void => interruption.abort();
      for (const signal of signals) process.on(signal, interrupt);
      const program = [process.execPath, ...process.execArgv, process.argv[1] ?? ''];
      const report = await runNight(plan, {
        endMs,
        nowMs: () => performance.now(),
        out,
        jobs,
        signal: interruption.signal,
        run: (args, how) => runProcessTree([...program, ...args], how),
        onStage: (name, tasks, seconds) => say('', `${name}: ${tasks} planned, in about ${seconds} s`),
        onResult: (result) => say(...resultLines(result)),
      });
      for (const signal of signals) process.off(signal, interrupt);
      const { aborted } = interruption.signal;
      say('', `${aborted ? 'Interrupted' : 'Finished'}: ${title}`, ...summaryLines(report));
      const line = `${JSON.stringify({ ...report, ok: report.ok && !aborted, seed })}\n`;
      await writeFile(join(out, 'report.json'), line);
      if (json) write(line);
      done(aborted ? 130 : report.ok ? 0 : 1);
    });
