import { spawnSync } from 'node:child_process';
import { Command } from 'commander';
import { integer, type MakeCommand, usageError } from '@cluster/cli/internal';

interface Options {
  readonly inputs: number;
  readonly seed: number;
  readonly seconds?: number;
  readonly json?: boolean;
}

export const fuzzCommand: MakeCommand = ({ out, err }, done) =>
  new Command('fuzz')
    .description(
      'fuzz the decoders and engines: malformed input must not crash, hang, leak memory or change state',
    )
    .argument(
      '[targets...]',
      'swim, transport, raft, raft-snapshots, manager, sql, sql-guards, sql-differential, sql-differential-single, sql-differential-sqlite3; default: all',
    )
    .option('--inputs <n>', 'number of inputs for each target', integer(1, 1_000_000_000), 100_000)
    .option('--seed <n>', 'random seed; the same seed generates the same inputs', integer(0, 0xffff_ffff), 1)
    .option('--seconds <s>', 'time limit for each target', integer(1, 1_000_000))
    .option('--json', 'print one line of JSON at the end; everything else goes to standard error')
    .action(async (names: string[], { inputs, seed, seconds = Infinity, json }: Options) => {
      const { fuzzTargets, runFuzz } = await import('@cluster/fuzz');
      for (const name of names) {
        if (!fuzzTargets.some((target) => target.name === name))
          throw usageError(`Unknown fuzz target '${name}'`, 'fuzz');
      }
      const chosen = fuzzTargets.filter(({ name, program }) => {
        if (names.length > 0 && !names.includes(name)) return false;
        if (program === undefined || spawnSync(program, ['--version']).error === undefined) return true;
        const problem = `Fuzz target '${name}' needs ${program}, which is not installed`;
        if (names.length > 0) throw usageError(problem, 'fuzz');
        err(`${problem}: skipped.\n`);
        return false;
      });
      let toldMs = performance.now();
      const progress = (target: string, count: number): void => {
        if (performance.now() - toldMs < 5000) return;
        toldMs = performance.now();
        err(`${target}: ${count} of ${inputs}\n`);
      };
      const say = json ? err : out;
      const report = await runFuzz(chosen, {
        inputs,
        seed,
        targetMsMax: seconds * 1000,
        progress,
        onFailure: ({ target, input, problem }) =>
          say(`FUZZ_CRASH: target ${target}, input ${input}, seed ${seed}: ${problem}\n`),
      });
      for (const { name, inputs: fed, rejected, reached = {} } of report.targets) {
        say(`${name}: ${fed} inputs, ${rejected} rejected\n`);
        for (const [what, count] of Object.entries(reached)) say(`  ${what}: ${count}\n`);
      }
      say(`${report.crashes} crashes; peak memory ${report.peakMemoryMb} MB.\n`);
      if (json) out(`${JSON.stringify(report)}\n`);
      done(report.crashes === 0 ? 0 : 1);
    });
