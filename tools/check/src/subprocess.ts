import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { stripVTControlCharacters } from 'node:util';

export interface SubprocessResult {
  readonly ok: boolean;
  /** Standard output and standard error as they came, without colours or surrounding blank lines. */
  readonly output: string;
}

interface ProgramOptions {
  readonly cwd: string;
  /** Added to the environment of this process. */
  readonly env?: NodeJS.ProcessEnv;
  readonly onLine?: ((line: string) => void) | undefined;
}

const quiet = { NO_COLOR: '1', TURBO_TELEMETRY_DISABLED: '1', DO_NOT_TRACK: '1', NO_UPDATE_NOTIFIER: '1' };

/** Where the workspace's own copy of a tool is. */
export const toolPath = (root: string, tool: string): string => join(root, 'node_modules/.bin', tool);

/** Runs a tool of the workspace in its root. */
export const runTool = (root: string, tool: string, args: readonly string[]): Promise<SubprocessResult> =>
  runProgram(toolPath(root, tool), args, { cwd: root });

/** Runs a program and collects its output. A program that cannot start is a failure. */
export function runProgram(
  program: string,
  args: readonly string[],
  { cwd, env, onLine }: ProgramOptions,
): Promise<SubprocessResult> {
  return new Promise((resolve) => {
    const child = spawn(program, args, {
      cwd,
      env: { ...process.env, ...quiet, ...env },
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    const lines: string[] = [];
    for (const stream of [child.stdout, child.stderr])
      createInterface(stream).on('line', (coloured) => {
        const line = stripVTControlCharacters(coloured);
        lines.push(line);
        onLine?.(line);
      });
    child.on('error', (error) =>
      resolve({ ok: false, output: `${program} did not start: ${error.message}` }),
    );
    child.on('close', (code) => resolve({ ok: code === 0, output: lines.join('\n').trim() }));
  });
}
