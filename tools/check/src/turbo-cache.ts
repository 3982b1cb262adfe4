/** Runs a root script as a turbo task, which is skipped while its `inputs` in turbo.json are unchanged. Failures are never cached. */
import { runTool, type SubprocessResult } from './subprocess.ts';

/** Turbo starts scripts through pnpm. CI has no cache to reuse, and should not depend on one. */
export const canUseCache = (env: NodeJS.ProcessEnv = process.env): boolean =>
  !env['CI'] && env['npm_config_user_agent']?.startsWith('pnpm/') === true;

/** @param command a script of the root package.json, and its arguments. The arguments are part of the cache key. */
export const runCached = (root: string, [script, ...args]: readonly string[]): Promise<SubprocessResult> =>
  runTool(root, 'turbo', ['run', `//#${script}`, '--env-mode=loose', '--log-prefix=none', '--', ...args]);
