import { runProgram } from './subprocess.ts';

/** The paths that a git command prints. @throws RangeError if it fails, as it does outside a checkout or for an unknown commit. */
export async function gitFiles(root: string, args: readonly string[]): Promise<string[]> {
  const { ok, output } = await runProgram('git', ['-c', 'core.quotePath=false', ...args], { cwd: root });
  if (!ok) throw new RangeError(`git ${args.join(' ')} failed: ${output.split('\n', 1).join('')}`);
  return output.split('\n').filter((line) => line !== '');
}
