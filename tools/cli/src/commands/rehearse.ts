import { chosenFrom, type MakeCommand } from '@cluster/cli/internal';
import { Command } from 'commander';

export const rehearseCommand: MakeCommand = () =>
  new Command('rehearse')
    .description(
      'test operations on real nodes under write load: `cluster restart`, Prometheus alerts, Kubernetes updates and scaling',
    )
    .argument('[names...]', 'restart, prometheus, kubernetes; default: all')
    .action(async (names: string[]) => {
      const { rehearsalNames, runRehearsals } = await import('@cluster/e2e');
      const chosen = chosenFrom(rehearsalNames, names.length === 0 ? rehearsalNames : names, 'rehearsal');
      // The supervisors and servers of a rehearsal may have left timers.
      process.exit(await runRehearsals(chosen));
    });
