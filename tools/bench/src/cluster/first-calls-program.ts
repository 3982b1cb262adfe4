/** A process of managers that each make their first calls as soon as they run. */
import type { Address } from '@cluster/core';
import { ClusterNetworkManager } from '@cluster/manager/node';
import { serveParent } from '@cluster/programs/child';
import type { NodeIdentity } from '@cluster/programs/cluster';
import { openCounter } from '../manager/counter-session.ts';
import { countersDatabase } from '../manager/counters-database.ts';

/** The options of a manager, and where it joins. */
export interface FirstCallsOrder extends NodeIdentity {
  readonly bind: Address;
  readonly seeds: readonly string[];
}

/** Starts managers with automatic voters. Each immediately makes one call of each kind. @returns the errors. */
async function firstCalls(orders: readonly FirstCallsOrder[]): Promise<readonly string[]> {
  const call = { timeoutMs: 180_000 };
  const outcomes = await Promise.allSettled(
    orders.map(async ({ seeds, ...options }) => {
      const { nodeId } = options;
      const manager = await ClusterNetworkManager.create({
        ...options,
        voters: { expect: 3 },
        // Twenty managers share an event loop, which stalls for seconds while they start.
        stallToleranceMs: 5000,
        join: [...seeds],
        inMemory: true,
        database: countersDatabase(),
        shards: [{ group: 3, name: 'stock', database: countersDatabase() }],
      });
      await manager.start();
      manager.sessions.serve(openCounter);
      await manager.query(`ADD ${nodeId} 1`, call);
      await (await manager.locks.acquire(`job of ${nodeId}`, call)).release();
      await manager.sessions.call(`cart of ${nodeId}`, new Uint8Array(1), call);
      await manager.transactions.run(
        (transaction) => transaction.query(`ADD ${nodeId} 1`, { participant: 'stock' }),
        call,
      );
    }),
  );
  return outcomes.flatMap((outcome, at) =>
    outcome.status === 'rejected' ? `${orders[at]?.nodeId}: ${String(outcome.reason)}` : [],
  );
}

serveParent({ firstCalls });
