/** The commands of `@cluster/lab`. In a checkout, the page is built from source on every run. */
import type { MakeCommand } from '@cluster/cli/internal';
import * as lab from '@cluster/lab/node/internal';

export const labCommand: MakeCommand = (context) =>
  lab
    .labCommand(context, async (modules) => (await import('@cluster/lab-page')).buildPage(modules))
    .addHelpText('after', '\nA file may also be a source file with your own world or xstate machines.');

export const stepCommand: MakeCommand = (context) => lab.stepCommand(context);
