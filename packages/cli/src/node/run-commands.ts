/** Runs one of several commands: its output is made safe for a terminal, and each failure is one line. */
import { existsSync, readFileSync } from 'node:fs';
import { describeRemoval, removedFrom } from '@cluster/core/support';
import { Command, Option } from 'commander';
import { type Context, type MakeCommand, processContext } from './context.ts';
import { safeContext } from './safe-output.ts';
import { failureOf, usageError } from './usage.ts';

/** A program of several commands. */
export interface Program {
  readonly description: string;
  /** Each command loads what it needs when it runs. */
  readonly commands: readonly MakeCommand[];
}

/**
 * Runs one command line.
 *
 * @param args without node and the script.
 * @returns the exit code: 0 = success, 1 = failure, 2 = usage error.
 */
export async function runCommands(
  { description, commands }: Program,
  args: readonly string[],
  given: Context,
): Promise<number> {
  const context = safeContext(given);
  let exitCode = 0;
  const done = (code: number): void => {
    exitCode = code;
  };
  const program = new Command('cluster')
    .description(description)
    .option('--no-color', 'disable colours, like the NO_COLOR environment variable')
    .option('-V, --version', 'print the version')
    .showSuggestionAfterError(true);
  for (const make of commands) program.addCommand(refusingRemovedFlags(make(context, done)));
  for (const command of [program, ...program.commands]) {
    command.exitOverride().configureOutput({ writeOut: context.out, writeErr: () => undefined });
  }
  const name = args.find((arg) => program.commands.some((command) => command.name() === arg)) ?? '';
  try {
    if (args.length === 0)
      throw usageError(
        `Missing command: choose from ${program.commands.map((one) => one.name()).join(', ')}`,
      );
    if ((args.includes('--version') && name === '') || args[0] === '-V') context.out(`${version()}\n`);
    else await program.parseAsync(args, { from: 'user' });
    return exitCode;
  } catch (error) {
    const failure = failureOf(error, name);
    if (failure.line !== '') context.err(`${failure.line}\n`);
    return failure.exitCode;
  }
}

function refusingRemovedFlags(command: Command): Command {
  for (const removed of removedFrom(`cluster ${command.name()}`)) {
    const option = new Option(`${removed.name} [value]`).hideHelp();
    command.addOption(option).on(`option:${option.name()}`, () => {
      throw usageError(describeRemoval(removed), command.name());
    });
  }
  return command;
}

/** From the nearest manifest, because the depth of this file differs between the single and the all-in-one package. */
function version(directory = new URL('.', import.meta.url)): string {
  const manifest = new URL('package.json', directory);
  if (!existsSync(manifest) && directory.pathname !== '/') return version(new URL('..', directory));
  return (JSON.parse(readFileSync(manifest, 'utf8')) as { readonly version: string }).version;
}

/** Runs the command line of this process, and sets its exit code. */
export async function runProcess(
  run: (args: readonly string[], context: Context) => Promise<number>,
): Promise<void> {
  // There is nowhere to report this.
  process.stderr.on('error', () => undefined);
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    // A command with its own listener handles the error itself.
    if (process.stdout.listenerCount('error') > 1) return;
    // A reader that closes the pipe early (`| head`) is not an error.
    if (error.code === 'EPIPE') process.exit(process.exitCode);
    process.stderr.write(`${failureOf(error, '').line}\n`);
    process.exit(1);
  });
  const args = process.argv.slice(2);
  process.exitCode = await run(args, processContext(args));
  // The IPC channel of a process manager such as PM2 would keep the process alive.
  process.channel?.unref();
}
