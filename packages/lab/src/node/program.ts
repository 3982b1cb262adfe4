/** The `cluster-lab` command line. */
import { ClusterError } from '@cluster/core';
import { describeError, printable } from '@cluster/core/support';
import { CommanderError } from 'commander';
import { type CommandContext, usageError } from './command-context.ts';
import { labCommand } from './lab-command.ts';
import { stepCommand } from './step-command.ts';
import type { PageSource } from './write-page.ts';

/** @returns the exit code: 0 on success, 2 for invalid input, 1 for any other failure. A failure is one line on `err`. */
export async function runLab(
  args: readonly string[],
  context: CommandContext,
  page: PageSource,
): Promise<number> {
  const program = labCommand(context, page).name('cluster-lab').enablePositionalOptions();
  program.addCommand(stepCommand(context).option('--no-color', 'disable colours, as NO_COLOR does'));
  for (const command of [program, ...program.commands])
    command.exitOverride().configureOutput({ writeOut: context.out, writeErr: () => undefined });
  try {
    await program.parseAsync(args, { from: 'user' });
    return 0;
  } catch (thrown) {
    if (thrown instanceof CommanderError && thrown.exitCode === 0) return 0;
    const error = thrown instanceof CommanderError ? usageError(sentenceOf(thrown)) : thrown;
    context.err(`${printable(ClusterError.is(error) ? error.line : describeError(error))}\n`);
    return ClusterError.is(error) && error.fault === 'caller' ? 2 : 1;
  }
}

const sentenceOf = ({ message }: CommanderError): string =>
  message
    .replace(/^error: (.)/, (_, first: string) => first.toUpperCase())
    .replace(/\.$/, '')
    .replaceAll('\n', ' ');
