/** The output streams and terminal of a command. */
import type { ReadStream, WriteStream } from 'node:tty';
import type { Command } from 'commander';

/** What a command writes to. */
export interface Context {
  /** Standard output: results. */
  readonly out: (text: string) => void;
  /** Standard output without the escaping of control characters, for data. Missing if it is a terminal. */
  readonly exactOut?: ((text: string) => void) | undefined;
  /** Resolves when standard output has taken what was written, and rejects if it cannot. */
  readonly flush?: (() => Promise<void>) | undefined;
  /** Standard error: progress and errors. */
  readonly err: (text: string) => void;
  /** Null unless standard input and output are both terminals. */
  readonly terminal: { readonly input: ReadStream; readonly output: WriteStream } | null;
  /** Standard input, for a script. */
  readonly input?: (() => NodeJS.ReadableStream) | undefined;
  /** Whether to colour what goes to `out`. */
  readonly colour: boolean;
}

/** Makes a sub-command; its action hands its exit code to `done`. */
export type MakeCommand = (context: Context, done: (exitCode: number) => void) => Command;

/** The output of this process. */
export function processContext(args: readonly string[]): Context {
  const { stdin, stdout, stderr } = process;
  return {
    out: (text) => void stdout.write(text),
    ...(!stdout.isTTY && { exactOut: (text: string) => void stdout.write(text) }),
    flush: () =>
      new Promise((resolve, reject) => {
        stdout.on('error', reject).write('', (error) => {
          // The error event follows.
          if (error) return reject(stdout.errored ?? error);
          stdout.off('error', reject);
          resolve();
        });
      }),
    err: (text) => void stderr.write(text),
    terminal: stdin.isTTY && stdout.isTTY ? { input: stdin, output: stdout } : null,
    input: () => stdin,
    colour: stdout.isTTY && !process.env['NO_COLOR'] && !args.includes('--no-color'),
  };
}
