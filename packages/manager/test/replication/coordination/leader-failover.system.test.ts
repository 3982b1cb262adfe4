// Whole nodes with their own control store, in virtual time, so the speed of the machine does not matter.
import { World } from '@cluster/sim';
import { expect, test } from 'vitest';
import type { ClusterEvent } from '../../../src/index.ts';
import type { ManagerConfigInput } from '../../../src/generated/options.ts';
import { simulatedManager } from '../../../src/simulated.ts';

type Completed = Extract<ClusterEvent, { type: 'FailoverCompleted' }>;

/** Nodes that each have a lease, and the completed failovers that each has reported. */
class Cluster {
  readonly world = new World({ seed: 1 });
  readonly managers = new Map<string, ReturnType<typeof simulatedManager>>();
  readonly told = new Map<string, Completed[]>();
  readonly #config: ManagerConfigInput;

  constructor(config: ManagerConfigInput = {}) {
    this.#config = { coordination: { nodeLeases: 'always', leaseTtlMs: 500 }, ...config };
  }

  async add(nodeId: string): Promise<void> {
    this.world.spawn(nodeId, (ports) => {
      const manager = simulatedManager(ports, { config: this.#config });
      const told: Completed[] = [];
      this.told.set(nodeId, told);
      manager.onEvent((event) => {
        if (event.type === 'FailoverCompleted') told.push(event);
      });
      this.managers.set(nodeId, manager);
      return {};
    });
    await this.start(nodeId);
  }

  async start(nodeId: string): Promise<void> {
    const manager = this.manager(nodeId);
    await this.world.settle(manager.start());
    await this.world.pass(1000);
    const seeds = [...this.managers.keys()].filter((id) => id !== nodeId);
    if (seeds.length > 0)
      await this.world.settle(manager.joinCluster(seeds.map((id) => `${this.world.addressOf(id)}:7946`)));
  }

  manager(nodeId: string): ReturnType<typeof simulatedManager> {
    return this.managers.get(nodeId) as ReturnType<typeof simulatedManager>;
  }

  async holdsLeases(): Promise<boolean> {
    await this.world.pass(2000);
    return [...this.managers.values()].every(
      (manager) => manager.getAllMetrics().failover['life_held'] === 1,
    );
  }

  /** The process crashes. */
  async kill(nodeId: string): Promise<void> {
    this.managers.delete(nodeId);
    this.world.crash(nodeId);
    await this.world.pass(5000);
  }
}

test('the lease of a lost leader expires once, and every node reports it', async () => {
  const voters = ['n1', 'n2', 'n3'];
  const cluster = new Cluster({ voters });
  // The last node is a gateway, and uses the control store through the voters.
  for (const nodeId of [...voters, 'n4']) await cluster.add(nodeId);
  expect(await cluster.holdsLeases()).toBe(true);
  await cluster.world.settle(cluster.manager('n3').leave());
  await cluster.world.pass(1000);
  expect(cluster.told.get('n4')).toMatchObject([{ nodeId: 'n3', planned: true }]);

  // The third voter comes back, so that there is a majority without the leader.
  await cluster.world.settle(cluster.manager('n3').stop());
  cluster.world.stop('n3');
  cluster.world.restart('n3');
  await cluster.start('n3');
  expect(await cluster.holdsLeases()).toBe(true);
  for (const told of cluster.told.values()) told.length = 0;
  const leader = cluster.manager('n1').leadership.leaderId;
  await cluster.kill(leader as string);
  const gone = { nodeId: leader, planned: false, sessions: 0, lost: 0 };
  for (const nodeId of cluster.managers.keys()) expect(cluster.told.get(nodeId)).toMatchObject([gone]);
  expect(cluster.manager('n4').getAllMetrics().failover).toMatchObject({ failover_events: 1 });
});

test('a lease also expires without configured voters: the control store is on the node that bootstrapped', async () => {
  const cluster = new Cluster();
  for (const nodeId of ['a', 'b', 'c']) await cluster.add(nodeId);
  expect(await cluster.holdsLeases()).toBe(true);
  await cluster.kill('c');
  expect([cluster.told.get('a'), cluster.told.get('b')]).toMatchObject([
    [{ nodeId: 'c' }],
    [{ nodeId: 'c' }],
  ]);
});

test('a single node gets a lease even when it first needs one after a restart', async () => {
  const cluster = new Cluster({ coordination: { nodeLeases: 'needed' } });
  await cluster.add('a');
  await cluster.world.settle(cluster.manager('a').propose(Uint8Array.of(1)));
  cluster.world.stop('a');
  cluster.world.restart('a');
  await cluster.start('a');
  const lease = await cluster.world.settle(cluster.manager('a').locks.acquire('nightly'));
  expect(lease.name).toBe('nightly');
});
