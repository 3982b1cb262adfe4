import { Command } from 'commander';
import type { MakeCommand } from '@cluster/cli/internal';

export const checkCommand: MakeCommand = ({ out, err }, done) =>
  new Command('check')
    .description(
      'check format, lint, import rules, types, and that generated docs and API reports are up to date',
    )
    .argument('[steps...]', 'run only these steps; an unknown name lists them')
    .option('--no-cache', 'lint and type-check unchanged packages too')
    .option('--json', 'print one line of JSON at the end; everything else goes to standard error')
    .action(async (steps: string[], { json, cache }: { json?: boolean; cache: boolean }) => {
      const { runCheck } = await import('@cluster/check');
      const print = (line: string): void => (json ? err : out)(`${line}\n`);
      const reports = await runCheck({
        print,
        cache,
        ...(steps.length > 0 ? { only: steps } : {}),
      });
      const ok = reports.every((report) => report.ok);
      if (json) out(`${JSON.stringify({ ok, steps: reports })}\n`);
      done(ok ? 0 : 1);
    });
