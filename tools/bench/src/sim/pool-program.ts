/** A process that runs one pool in the simulator, and reports its resource use. */
import { serveParent } from '@cluster/programs/child';
import { Happenings } from './happenings.ts';
import { SwimPool } from './pool.ts';

export interface PoolRun {
  readonly seed: number;
  readonly size: number;
  readonly virtualSeconds: number;
  /** Membership is converged at the start; otherwise all join the first member within a second. */
  readonly formed: boolean;
  /** One member dies, one broadcasts, one joins. */
  readonly eventful: boolean;
}

export interface PoolCost {
  /** Events of the world. */
  readonly steps: number;
  readonly cpuSeconds: number;
  /** The part of it spent creating the pool. */
  readonly formedCpuSeconds: number;
  /** Peak memory of this process. */
  readonly peakBytes: number;
  /** Memory retained at the end, after a GC, beyond the initial amount. */
  readonly heldBytes: number;
  /** What should have held at the end, and did not. */
  readonly missing: readonly string[];
}

function heldBytes(): number {
  // Started with --expose-gc; objects with finalizers need the second collection.
  globalThis.gc?.();
  globalThis.gc?.();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

function run({ seed, size, virtualSeconds, formed, eventful }: PoolRun): PoolCost {
  const heldBefore = heldBytes();
  const before = process.cpuUsage();
  const pool = new SwimPool({ seed, size, formed, startWithinMs: 1000 });
  const formedIn = process.cpuUsage(before);
  const happenings = eventful ? new Happenings(pool, virtualSeconds * 1000) : null;
  pool.world.runFor(virtualSeconds * 1000);
  const { user, system } = process.cpuUsage(before);
  const wholeness = pool.isWhole ? [] : ['everybody lists everybody alive'];
  return {
    steps: pool.world.steps,
    cpuSeconds: (user + system) / 1e6,
    formedCpuSeconds: (formedIn.user + formedIn.system) / 1e6,
    peakBytes: process.resourceUsage().maxRSS * 1024,
    heldBytes: heldBytes() - heldBefore,
    missing: happenings?.missing ?? wholeness,
  };
}

serveParent({ run });
