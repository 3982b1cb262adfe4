import { Command } from 'commander';
import { integer, type MakeCommand } from '@cluster/cli/internal';

interface Options {
  readonly messages: number;
  readonly reconnects: number;
  readonly seed: number;
  readonly json?: boolean;
}

export const soakCommand: MakeCommand = ({ out, err }, done) =>
  new Command('soak')
    .description(
      'soak test the transport over repeatedly reset connections: no message may be lost, duplicated or reordered',
    )
    .option('--messages <n>', 'number of messages', integer(1000, 4_000_000_000), 10_000_000)
    .option('--reconnects <n>', 'number of connection resets', integer(1, 1_000_000), 1000)
    .option('--seed <n>', 'random seed for the resets', integer(0, 0xffff_ffff), 1)
    .option('--json', 'print one line of JSON at the end; everything else goes to standard error')
    .action(async ({ json, ...options }: Options) => {
      const { soakTransport } = await import('@cluster/bench');
      const result = await soakTransport(options, (line) => err(`${line}\n`));
      const { ok, messages, reconnects, lost, deliveredTwice, outOfOrder, seconds } = result;
      (json ? err : out)(
        `${messages} messages over ${reconnects} reconnects in ${seconds.toFixed(1)} s: ${lost} lost, ` +
          `${deliveredTwice} delivered twice, ${outOfOrder} out of order.\n`,
      );
      if (json) out(`${JSON.stringify(result)}\n`);
      done(ok ? 0 : 1);
    });
