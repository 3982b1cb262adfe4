/** A process of managers, as an application has them: each joins as soon as it runs. */
import { monitorEventLoopDelay } from 'node:perf_hooks';
import type { Address } from '@cluster/core';
import { ClusterNetworkManager } from '@cluster/manager/node';
import type { NodeIdentity } from '@cluster/programs/cluster';
import { openCounter } from '../manager/counter-session.ts';
import { countersDatabase } from '../manager/counters-database.ts';
import { settledBytes } from '../process/memory.ts';
import { serveParent } from '../process/remote.ts';

/** The options of a manager, and where it joins. */
export interface ManagerOrder extends NodeIdentity {
  readonly bind: Address;
  readonly seeds: readonly string[];
}

export interface ManagersView {
  /** By manager, how many members it sees as alive, including itself. */
  readonly alive: Readonly<Record<string, number>>;
  readonly joinsFailed: readonly string[];
  /** Suspicions and deaths reported for any member. */
  readonly suspicions: number;
  readonly deaths: number;
}

export interface BroadcastFigures {
  readonly tookMs: number;
  readonly delivered: number;
  readonly failed: number;
  /** The longest stall of the sender's event loop. */
  readonly stoodMs: number;
}

const managers = new Map<string, ClusterNetworkManager>();
const joinsFailed: string[] = [];
/**
 * The members that each manager sees as alive, tracked from its events: polling the member lists would cost more than the managers
 * do.
 */
const alive = new Map<string, Set<string>>();
let [suspicions, deaths] = [0, 0];

const one = (nodeId: string): ClusterNetworkManager => {
  const manager = managers.get(nodeId);
  if (manager === undefined) throw new Error(`There is no manager ${nodeId} here.`);
  return manager;
};

async function watch(nodeId: string, manager: ClusterNetworkManager): Promise<void> {
  const seen = new Set([nodeId]);
  alive.set(nodeId, seen);
  for await (const event of manager.events()) {
    if ('node' in event && event.node.state === 'Alive') seen.add(event.node.id);
    else if ('node' in event) seen.delete(event.node.id);
    if (event.type === 'Suspect') suspicions++;
    else if (event.type === 'Dead') deaths++;
  }
}

async function start([voters, orders]: readonly [readonly string[], readonly ManagerOrder[]]): Promise<void> {
  await Promise.all(
    orders.map(async ({ seeds, ...options }) => {
      const { nodeId } = options;
      const manager = await ClusterNetworkManager.create({ ...options, voters });
      managers.set(nodeId, manager);
      manager.onMessage('Custom', () => undefined);
      void watch(nodeId, manager);
      await manager.start();
      if (seeds.length === 0) return;
      await manager
        .joinCluster([...seeds])
        .catch((error: unknown) => joinsFailed.push(`${nodeId}: ${String(error)}`));
    }),
  );
}

/** Starts managers with automatic voters. Each immediately makes one call of each kind. @returns the errors. */
async function firstCalls(orders: readonly ManagerOrder[]): Promise<readonly string[]> {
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
        database: countersDatabase(),
        shards: [{ group: 3, name: 'stock', database: countersDatabase() }],
      });
      managers.set(nodeId, manager);
      await manager.start();
      manager.sessions.serve(openCounter);
      await manager.query(`ADD ${nodeId} 1`, call);
      await (await manager.leases.acquire(`job of ${nodeId}`, call)).release();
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

async function broadcast({
  from,
  bytes,
}: {
  readonly from: string;
  readonly bytes: number;
}): Promise<BroadcastFigures> {
  const delay = monitorEventLoopDelay({ resolution: 1 });
  delay.enable();
  const startedMs = performance.now();
  const outcome = await one(from).broadcastMessage(
    { kind: 'Custom', topic: 'bench', body: new Uint8Array(bytes) },
    { timeoutMs: 60_000 },
  );
  const tookMs = performance.now() - startedMs;
  delay.disable();
  const { delivered, failed } = outcome;
  return { tookMs, delivered: delivered.length, failed: failed.length, stoodMs: delay.max / 1e6 };
}

serveParent({
  start,
  firstCalls,
  view: (): ManagersView => ({
    alive: Object.fromEntries([...alive].map(([nodeId, seen]) => [nodeId, seen.size])),
    joinsFailed,
    suspicions,
    deaths,
  }),
  /**
   * Of all managers in this process, counting each end. Not part of the view, which is polled constantly: collecting a manager's
   * metrics costs more than running it.
   */
  connections: (): number =>
    [...managers.values()].reduce(
      (sum, manager) => sum + (manager.getAllMetrics().communication['peers_connected'] ?? 0),
      0,
    ),
  broadcast,
  settledBytes,
});
