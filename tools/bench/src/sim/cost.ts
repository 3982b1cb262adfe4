/**
 * The cost of the simulator: pools of members as shipped, on a quiet network, each in its own process. It measures CPU time, not
 * wall time: a run is single-threaded, and other load on the machine should not count.
 *
 * A large pool is measured twice. Pre-formed, its members know one another from the start, as in a pool that converged long ago.
 * From a cold start, all join the first member simultaneously, and every member hears of each join a dozen times or more. That grows
 * with the square of the pool size and is most of the work of such a run.
 */
import { availableParallelism } from 'node:os';
import type { Say } from '../measure.ts';
import { Workplace } from '../process/workplace.ts';
import { type BenchResult, plainRow } from '../result.ts';
import type { PoolCost, PoolRun } from './pool-program.ts';

interface Extent {
  readonly size: number;
  readonly virtualSeconds: number;
}

export interface SimCostOptions {
  readonly seed: number;
  /** A pool that runs for long. */
  readonly long: Extent;
  /** A large pool that is converged from the start; then one member dies, one joins, and one broadcasts. */
  readonly formed: Extent;
  /** A pool from a cold start: all members start within a second, and know no others. */
  readonly standing: Extent;
  /** Memory per member record is derived from pools of one, two and three times this size. */
  readonly recordSize: number;
  /** Heap limit of each process. */
  readonly heapBytesMax: number;
}

const gigabyte = 1024 ** 3;

export const simCostDefaults: SimCostOptions = {
  seed: 1,
  long: { size: 100, virtualSeconds: 3600 },
  formed: { size: 2000, virtualSeconds: 60 },
  standing: { size: 500, virtualSeconds: 60 },
  recordSize: 150,
  heapBytesMax: 16 * gigabyte,
};

export const simCostQuick: SimCostOptions = {
  ...simCostDefaults,
  long: { size: 20, virtualSeconds: 60 },
  formed: { size: 60, virtualSeconds: 30 },
  standing: { size: 60, virtualSeconds: 20 },
  recordSize: 40,
};

// Time for membership to converge and the gossip queues to drain: queued gossip must not count as records.
const settleSeconds = 60;

/**
 * Bytes per member record, from the memory of pools of one, two and three times a size. Records grow with the square of the size;
 * per-member and constant overhead cancel out in the second difference.
 */
export const recordBytes = (size: number, held: readonly [number, number, number]): number =>
  (held[0] - 2 * held[1] + held[2]) / (2 * size * size);

export async function benchSimCost(options: SimCostOptions, say: Say): Promise<BenchResult> {
  const { seed, long, formed, standing, recordSize } = options;
  const record = { formed: false, eventful: false, virtualSeconds: settleSeconds };
  const runs = {
    long: { ...long, formed: false, eventful: false },
    formed: { ...formed, formed: true, eventful: true },
    standing: { ...standing, formed: false, eventful: false },
    once: { ...record, size: recordSize },
    twice: { ...record, size: 2 * recordSize },
    thrice: { ...record, size: 3 * recordSize },
  };
  const costs = await Workplace.use(async (place) => {
    const { pool } = await place.bundle({ pool: 'sim/pool-program.ts' });
    const cost = async (run: Omit<PoolRun, 'seed'>): Promise<PoolCost> => {
      say(named(run));
      const nodeFlags = ['--expose-gc', `--max-old-space-size=${options.heapBytesMax / 1024 ** 2}`];
      const process = place.start('pool', pool, { nodeFlags });
      const measured = await process.call<PoolCost>('run', { seed, ...run } satisfies PoolRun);
      await process.kill();
      return measured;
    };
    return {
      long: await cost(runs.long),
      formed: await cost(runs.formed),
      standing: await cost(runs.standing),
      once: await cost(runs.once),
      twice: await cost(runs.twice),
      thrice: await cost(runs.thrice),
    };
  });
  const held = [costs.once.heldBytes, costs.twice.heldBytes, costs.thrice.heldBytes] as const;
  return {
    name: 'sim-cost',
    config: { ...options, node: process.version, cores: availableParallelism() },
    rows: [
      plainRow(`${named(runs.long)}: processor`, 's', costs.long.cpuSeconds),
      plainRow(`${named(runs.long)}: an event`, 'µs', (costs.long.cpuSeconds * 1e6) / costs.long.steps),
      plainRow(`${named(runs.formed)}: processor`, 's', costs.formed.cpuSeconds),
      plainRow(
        `${named(runs.formed)}: of which until all are introduced`,
        's',
        costs.formed.formedCpuSeconds,
      ),
      plainRow(`${named(runs.formed)}: peak memory`, 'GiB', costs.formed.peakBytes / gigabyte),
      plainRow(`${named(runs.standing)}: processor`, 's', costs.standing.cpuSeconds),
      plainRow(`${named(runs.standing)}: peak memory`, 'GiB', costs.standing.peakBytes / gigabyte),
      plainRow(`a member on record, up to ${3 * recordSize} members`, 'bytes', recordBytes(recordSize, held)),
    ],
    expectations: (Object.keys(runs) as (keyof typeof runs)[]).map((key) => {
      const { missing } = costs[key];
      const about = missing.length > 0 ? ` (${missing.join('; ')})` : '';
      return {
        what: `${named(runs[key])}: at the end all know what they should${about}`,
        held: missing.length === 0,
      };
    }),
  };
}

const named = ({ size, virtualSeconds, formed }: Omit<PoolRun, 'seed'>): string =>
  `${size} members, ${virtualSeconds} s${formed ? ', formed' : ''}`;
