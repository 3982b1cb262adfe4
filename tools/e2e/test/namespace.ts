import { spawnSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { Supervisor } from '@cluster/programs';
import { expect, onTestFinished, vi } from 'vitest';

const unshare = ['unshare', '--map-root-user', '--net'] as const;

/** Why a test with these programs is skipped; empty if it can run. */
export function obstacle(...programs: readonly string[]): string {
  const missing = [...programs, 'ip', 'nsenter'].filter(
    (one) => spawnSync('sh', ['-c', 'command -v "$0"', one]).status !== 0,
  );
  if (missing.length > 0) return `not installed: ${missing.join(', ')}`;
  return spawnSync(unshare[0], [...unshare.slice(1), 'true']).status === 0
    ? ''
    : 'cannot create a network namespace';
}

/** Runs programs in a network namespace that has only loopback. The directory is removed after the test. */
export async function inNamespace(directory: string, env: NodeJS.ProcessEnv = {}): Promise<Supervisor> {
  // The holder of the namespace exits with this process, because only its IPC channel keeps it alive.
  const holder = Supervisor.isolated(directory).startNode(
    'holder',
    ['-e', 'process.on("message", () => {}); console.log("ready")'],
    { prefix: [...unshare, 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh'] },
  );
  const inside = Supervisor.isolated(directory, env, [
    'nsenter',
    `--target=${holder.pid}`,
    '--user',
    '--net',
    '--preserve-credentials',
  ]);
  onTestFinished(async () => {
    await inside.killAll();
    await holder.stop('SIGKILL');
    rmSync(directory, { recursive: true, maxRetries: 5 });
  });
  await vi.waitFor(() => expect(holder.output).toBe('ready\n'), 60_000);
  return inside;
}
