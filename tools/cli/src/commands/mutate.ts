import { Command } from 'commander';
import { integer, type MakeCommand } from '@cluster/cli/internal';

export const mutateCommand: MakeCommand = ({ out, err }, done) =>
  new Command('mutate')
    .description(
      'mutation testing: delete and redirect every transition of every machine, and expect a test to fail',
    )
    .argument('[machines...]', 'packages (swim) or machines (swim/swim.probe); default: all')
    .option('--workers <n>', 'number of processes (default: one per core)', integer(1, 256))
    .option('--seed <n>', 'test the mutants in a random order', integer(0, 0xffff_ffff))
    .option('--json', 'print one line of JSON at the end; everything else goes to standard error')
    .action(
      async (
        only: string[],
        { workers, seed, json }: { workers?: number; seed?: number; json?: boolean },
      ) => {
        const { reportLines, runMutation } = await import('@cluster/check');
        const result = await runMutation({
          print: (line) => err(`${line}\n`),
          ...(only.length > 0 ? { only } : {}),
          ...(seed === undefined ? {} : { seed }),
          ...(workers === undefined ? {} : { workers }),
        });
        for (const line of reportLines(result)) (json ? err : out)(`${line}\n`);
        if (json) out(`${JSON.stringify(result)}\n`);
        done(result.ok ? 0 : 1);
      },
    );
