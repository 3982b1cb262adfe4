import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { Command } from 'commander';
import { chosenFrom, integer, type MakeCommand } from '@cluster/cli/internal';
import { nightCommands, type NightOptions, nightParts, runAsThis, runNight } from '../night.ts';

interface Options extends NightOptions {
  readonly jobs: number;
  readonly out: string;
  readonly json?: boolean;
}

export const nightCommand: MakeCommand = ({ out: write, err }, done) =>
  new Command('night')
    .description(
      'run the nightly tests, for hours: simulation seed sweeps, slow test files, fault injection in real processes, a cluster of 100 managers, and mutation testing',
    )
    .argument('[parts...]', `${nightParts.join(', ')}; default: all`)
    .option('--seeds <n>', 'number of seeds for each world', integer(1, 1_000_000), 20_000)
    .option('--seconds <s>', 'duration of fault injection in each scenario', integer(5, 3600), 60)
    .option('--kills <n>', 'number of SIGKILLs to inject', integer(1, 100_000), 500)
    .option('--jobs <n>', 'number of concurrent simulations', integer(1, 64), availableParallelism())
    .option('--out <directory>', 'directory for logs, traces and histories', join('.cluster', 'night'))
    .option('--json', 'print one line of JSON at the end; everything else goes to standard error')
    .action(async (names: string[], { jobs, out, json, ...options }: Options) => {
      const parts = chosenFrom(nightParts, names.length === 0 ? nightParts : names, 'part');
      const chosen = nightCommands(options, out).filter(({ part }) => parts.includes(part));
      const say = (line: string): void => (json ? err : write)(`${line}\n`);
      const commands = await runNight(chosen, { out, jobs, run: runAsThis, say });
      const ok = commands.every((one) => one.ok);
      if (json) write(`${JSON.stringify({ ok, commands })}\n`);
      done(ok ? 0 : 1);
    });
