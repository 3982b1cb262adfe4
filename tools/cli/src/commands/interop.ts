import { Command } from 'commander';
import { integer, type MakeCommand } from '@cluster/cli/internal';

interface Options {
  readonly seconds: number;
  readonly json?: boolean;
}

export const interopCommand: MakeCommand = ({ out, err }, done) =>
  new Command('interop')
    .description(
      'test interoperability with real Serf agents: plaintext, encrypted, labelled, and with unusual node names',
    )
    .option('--seconds <n>', 'idle period in which no member may be suspected', integer(1, 86_400), 60)
    .option('--json', 'print one line of JSON at the end; everything else goes to standard error')
    .action(async ({ seconds, json }: Options) => {
      const { runInterop } = await import('@cluster/bench');
      const say = json ? err : out;
      const result = await runInterop({ quietSeconds: seconds }, (line) => say(`${line}\n`));
      if (json) out(`${JSON.stringify(result)}\n`);
      done(result.ok ? 0 : 1);
    });
