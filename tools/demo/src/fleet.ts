/** The demo's child processes, tuned for low memory use, and their total resident memory. */
import { readFileSync } from 'node:fs';
import { ClusterError } from '@cluster/core';
import { type Child, Supervisor } from '@cluster/programs';

export type FleetProcess<In, Out> = Child<In, Out>;

// Seven small processes on one machine: memory before throughput. A young generation alone could be 48 MB a thread.
const nodeFlags = ['--max-semi-space-size=2', '--optimize-for-size', '--v8-pool-size=1'];
// glibc otherwise keeps a separate arena for each of a dozen threads.
const env = { MALLOC_ARENA_MAX: '2' };

export class Fleet {
  readonly #supervisor = new Supervisor();
  #peakBytes = 0;

  /** @param onFailure called when the process exits without `kill()` or `expectExit()`. */
  start<In, Out>(
    name: string,
    program: string,
    args: readonly string[],
    onFailure: (description: string) => void,
  ): FleetProcess<In, Out> {
    return this.#supervisor.startNode(name, [...nodeFlags, program, ...args], { env, onFailure });
  }

  /** Resident memory of this process and all children now, in bytes; the peak is kept. */
  sampleMemory(): number {
    const pids = [process.pid, ...this.#supervisor.pids];
    const bytes = pids.reduce((sum, pid) => sum + residentBytes(pid), 0);
    this.#peakBytes = Math.max(this.#peakBytes, bytes);
    return bytes;
  }

  get peakMemoryMb(): number {
    return Math.round(this.#peakBytes / 1_000_000);
  }

  /** Kills the remaining processes. Safe in an exit handler. */
  killAll(): void {
    void this.#supervisor.killAll();
  }
}

/** Linux reports pages; elsewhere only our own process is known. */
function residentBytes(pid: number): number {
  try {
    const pages = Number(readFileSync(`/proc/${pid}/statm`, 'utf8').split(' ')[1]);
    return pages * 4096;
  } catch {
    return pid === process.pid ? process.memoryUsage.rss() : 0;
  }
}

/** Polls `ready` every 20 ms until it returns true. @throws ClusterError `DEMO_TOO_SLOW` naming what was waited for. */
export async function until(
  what: string,
  ready: () => boolean,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<void> {
  const deadline = performance.now() + timeoutMs;
  while (!ready()) {
    signal.throwIfAborted();
    if (performance.now() > deadline) {
      throw new ClusterError({
        code: 'DEMO_TOO_SLOW',
        fault: 'environment',
        message: `Timed out after ${Math.round(timeoutMs / 1000)} s waiting until ${what}.`,
        advice: 'Run it with --verbose to see every event, and with --keep to inspect the cluster.',
      });
    }
    await new Promise((resolve) => {
      setTimeout(resolve, 20);
    });
  }
}
