import { silentLogger } from '@cluster/core';
import { Coordination, type CoordinationOptions } from './coordination.ts';
import { MemoryStore } from './store/memory-store.ts';
import { leaseTimings } from './timings.ts';

/**
 * Single-node coordination with an in-memory control store, for testing code that needs a node lease.
 * @param options `ttlMs` is the lease TTL; default 400 ms.
 */
export const localCoordination = ({
  ttlMs = 400,
  ...node
}: Pick<CoordinationOptions, 'nodeId' | 'clock' | 'wallClock'> & {
  readonly ttlMs?: number | undefined;
}): Coordination =>
  new Coordination({
    ...node,
    tracer: undefined,
    logger: silentLogger,
    timings: leaseTimings(ttlMs),
    randomId: () => Math.random().toString(36).slice(2, 10).padEnd(8, '0'),
    controlStore: new MemoryStore().controlStore(),
    ask: () => undefined,
    replica: () => null,
    members: () => [],
    others: () => [],
    mayServe: () => true,
    onBug: (error) => {
      throw error;
    },
  });
