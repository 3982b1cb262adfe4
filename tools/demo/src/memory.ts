/** The resident memory of the demo's processes. */
import { readFileSync } from 'node:fs';
import type { Supervisor } from '@cluster/programs';

export const lowMemory = {
  // Seven small processes on one machine: memory before throughput. A young generation alone could be 48 MB a thread.
  nodeFlags: ['--max-semi-space-size=2', '--optimize-for-size', '--v8-pool-size=1'],
  // glibc otherwise keeps a separate arena for each of a dozen threads.
  env: { MALLOC_ARENA_MAX: '2' },
};

/** Of this process and all its children. */
export const residentMb = ({ pids }: Supervisor): number =>
  Math.round([process.pid, ...pids].reduce((sum, pid) => sum + residentBytes(pid), 0) / 1_000_000);

/** Linux reports pages; elsewhere only our own process is known. */
function residentBytes(pid: number): number {
  try {
    return Number(readFileSync(`/proc/${pid}/statm`, 'utf8').split(' ')[1]) * 4096;
  } catch {
    return pid === process.pid ? process.memoryUsage.rss() : 0;
  }
}
