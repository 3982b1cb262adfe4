import { Command } from 'commander';
import { integer, type MakeCommand } from '@cluster/cli/internal';

interface Options {
  readonly seconds: number;
  readonly kills?: number;
  readonly greedy?: boolean;
  readonly out?: string;
  readonly seed?: number;
  readonly check?: string[];
  readonly json?: boolean;
}

export const nemesisCommand: MakeCommand = (_context, done) =>
  new Command('nemesis')
    .description(
      'kill, suspend and partition real processes, and check the client history for linearizability',
    )
    .argument('[scenarios...]', 'kill-leader, partition-5, ...; default: all')
    .option('--seconds <s>', 'duration of fault injection in each scenario, 5 to 3600', integer(5, 3600), 20)
    .option(
      '--kills <n>',
      'run each scenario until this many SIGKILLs were injected, instead of --seconds',
      integer(1, 100_000),
    )
    .option('--greedy', 'add a client that floods the cluster, in the manager scenarios')
    .option('--out <directory>', 'directory for the histories (default: .cluster/nemesis)')
    .option('--seed <n>', 'seed of the faults (default: random)', integer(0, 0x7fff_ffff))
    .option('--check <files...>', 'only check recorded histories')
    .option('--json', 'print one line of JSON at the end; everything else goes to standard error')
    .action(async (scenarios: string[], options: Options) => {
      const { runNemesis } = await import('@cluster/nemesis');
      done(await runNemesis({ ...options, scenarios }));
    });
