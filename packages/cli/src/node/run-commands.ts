/** Runs one of several commands: its output is made safe for a terminal, and each failure is one line. */
import { Command } from 'commander';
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
    .showSuggestionAfterError(true);
  for (const make of commands) program.addCommand(make(context, done));
  for (const command of [program, ...program.commands]) {
    command.exitOverride().configureOutput({ writeOut: context.out, writeErr: () => undefined });
  }
  const name = args.find((arg) => program.commands.some((command) => command.name() === arg)) ?? '';
  try {
    if (args.length === 0)
      throw usageError(
        `Missing command: choose from ${program.commands.map((one) => one.name()).join(', ')}`,
      );
    await program.parseAsync(args, { from: 'user' });
    return exitCode;
  } catch (error) {
    const failure = failureOf(error, name);
    if (failure.line !== '') context.err(`${failure.line}\n`);
    return failure.exitCode;
  }
}

/** Runs the command line of this process, and sets its exit code. */
export async function runProcess(
  run: (args: readonly string[], context: Context) => Promise<number>,
): Promise<void> {
  // A reader that has seen enough (`| head`) is no error.
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code !== 'EPIPE') throw error;
    process.exit(process.exitCode);
  });
  const args = process.argv.slice(2);
  process.exitCode = await run(args, processContext(args));
}
