import { ClusterError } from '@cluster/core';
import { describeError } from '@cluster/core/support';
import { CommanderError, InvalidArgumentError } from 'commander';

/** A usage error: exit code 2. `what` without the full stop. */
export const usageError = (what: string, command = ''): ClusterError =>
  new ClusterError({
    code: 'CLI_USAGE',
    fault: 'caller',
    message: `${what}.`,
    advice: `Run \`cluster ${command === '' ? '' : `${command} `}--help\` for usage.`,
  });

export const invalidSetting = (message: string, advice: string, cause?: unknown): ClusterError =>
  new ClusterError({ code: 'MANAGER_CONFIG_INVALID', fault: 'caller', message, advice, cause });

/** Parses an option that is an integer within a range. */
export const integer =
  (low: number, high: number) =>
  (text: string): number => {
    const value = Number(text);
    if (!/^-?\d+$/.test(text) || value < low || value > high) {
      throw new InvalidArgumentError(`Expected an integer from ${low} to ${high}.`);
    }
    return value;
  };

/** Parses an option that is a comma-separated list of integers within a range. */
export const integers = (low: number, high: number): ((text: string) => readonly number[]) => {
  const one = integer(low, high);
  return (text) => text.split(',').map((part) => one(part.trim()));
};

/** Parses an option that is a list of words, separated by commas; `none` is the empty list. */
export const words = (text: string): readonly string[] =>
  text === 'none' ? [] : text.split(',').map((part) => part.trim());

/** @throws ClusterError `CLI_USAGE` if a value is not one of the choices. */
export function chosenFrom(
  all: readonly string[],
  chosen: readonly string[],
  what: string,
): readonly string[] {
  const wrong = chosen.find((one) => !all.includes(one));
  if (wrong !== undefined) throw usageError(`Unknown ${what} '${wrong}': choose from ${all.join(', ')}`);
  return chosen;
}

export interface Failure {
  readonly exitCode: number;
  /** Empty if the message has been printed already, as with `--help`. */
  readonly line: string;
}

/** 0 after help, 2 for a usage error (also one that a package detects), 1 otherwise. One line, no stack trace. */
export function failureOf(error: unknown, command: string): Failure {
  if (error instanceof CommanderError) {
    if (error.exitCode === 0) return { exitCode: 0, line: '' };
    const what = error.message.replace(/^error: /, '').replace(/\.$/, '');
    return { exitCode: 2, line: usageError(capital(what), command).line };
  }
  if (ClusterError.is(error)) return { exitCode: error.fault === 'caller' ? 2 : 1, line: error.line };
  if (isSqlMissing(error)) {
    const instead = command === 'node' ? ', or pass --no-database' : '';
    return {
      exitCode: 2,
      line: usageError(`This command needs @cluster/sql: install it${instead}`, command).line,
    };
  }
  // A package without our error codes reports an invalid choice as a RangeError.
  if (error instanceof RangeError && !isStackOverflow(error)) {
    return { exitCode: 2, line: usageError(capital(error.message), command).line };
  }
  if (error instanceof Error && 'syscall' in error)
    return { exitCode: 1, line: `CLI_FAILED: ${describeError(error)}.` };
  const line = `CLI_FAILED: ${describeError(error)} This is a bug: please report it with your command line.`;
  return { exitCode: 1, line };
}

/** The SQL package is an optional peer dependency, which each command imports when it needs it. */
const isSqlMissing = (error: unknown): boolean =>
  error instanceof Error &&
  (error as NodeJS.ErrnoException).code === 'ERR_MODULE_NOT_FOUND' &&
  error.message.includes("'@cluster/sql'");
const isStackOverflow = (error: RangeError): boolean => error.message.startsWith('Maximum call stack');
const capital = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);
