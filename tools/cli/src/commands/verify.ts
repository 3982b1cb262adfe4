import { Command } from 'commander';
import type { MakeCommand } from '@cluster/cli/internal';

export const verifyCommand: MakeCommand = ({ out, err }, done) =>
  new Command('verify')
    .description(
      'check a change in ten minutes: run all checks and the related tests, and list what did not fit',
    )
    .argument('[base]', 'the commit to compare the working tree with; default: origin/main, or else main')
    .option('--no-cache', 'check unchanged packages too')
    .option('--json', 'print one line of JSON at the end; everything else goes to standard error')
    .action(async (base: string | undefined, { json, cache }: { json?: boolean; cache: boolean }) => {
      const { runVerify } = await import('@cluster/check');
      const print = (line: string): void => (json ? err : out)(`${line}\n`);
      const report = await runVerify({ base, cache, print });
      if (json) out(`${JSON.stringify(report)}\n`);
      done(report.failed === 0 ? 0 : 1);
    });
