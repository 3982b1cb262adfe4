/** Runs tasks of turbo.json. Turbo skips a task whose inputs are unchanged since it last passed, and prints its earlier output. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { runProgram, type SubprocessResult, toolPath } from './subprocess.ts';

export interface TurboOptions {
  /** False runs every task again. Default: true. */
  readonly cache?: boolean;
  /** Receives each line of output as it is written. */
  readonly onLine?: (line: string) => void;
}

/** @param args the tasks, and further arguments of `turbo run`. */
export function runTurbo(
  root: string,
  args: readonly string[],
  { cache = true, onLine }: TurboOptions = {},
): Promise<SubprocessResult> {
  const turbo = ['run', '--continue=always', ...(cache ? [] : ['--force']), ...args];
  // The caller is running from the installed dependencies, so the tasks need not verify them again.
  const options = { cwd: root, env: { pnpm_config_verify_deps_before_run: 'false' }, onLine };
  if (process.env['npm_config_user_agent']?.startsWith('pnpm/') === true)
    return runProgram(toolPath(root, 'turbo'), turbo, options);
  // Turbo starts each script through pnpm, which npx puts on the PATH.
  const { packageManager } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as {
    readonly packageManager: string;
  };
  const npx = ['--yes', '--prefer-offline', `--package=${packageManager}`, '--'];
  return runProgram('npx', [...npx, toolPath(root, 'turbo'), ...turbo], options);
}
