/** Calls to several child processes. */
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import type { Remote } from '@cluster/programs';
import { sum } from '../statistics.ts';

export const callAll = <T>(remotes: Iterable<Remote>, method: string, argument?: unknown): Promise<T[]> =>
  Promise.all(Array.from(remotes, (remote) => remote.call<T>(method, argument)));

/** The sum of a figure that each process reports, such as `cpuUs`. */
export const totalOf = async (remotes: Iterable<Remote>, method: string): Promise<number> =>
  sum(await callAll<number>(remotes, method));

/** Ends our processes or those of a peer. */
export async function killAll(
  processes: Iterable<{ kill(signal: 'SIGKILL'): Promise<void> }>,
): Promise<void> {
  await Promise.all(Array.from(processes, (one) => one.kill('SIGKILL')));
}

/**
 * Runs something while each process writes a CPU profile to `<directory>/<label>-<its name>.cpuprofile`; without a directory it just runs.
 */
export async function profiled<T>(
  remotes: readonly Remote[],
  directory: string | undefined,
  label: string,
  run: () => Promise<T>,
): Promise<T> {
  if (directory === undefined) return await run();
  await callAll(remotes, 'startProfile');
  const result = await run();
  await mkdir(directory, { recursive: true });
  for (const remote of remotes)
    await remote.call('stopProfile', join(directory, `${label}-${remote.name}.cpuprofile`));
  return result;
}
