// Whole nodes in virtual time. The protocol is simulated under faults in `tools/worlds`.
import { encode } from '@cluster/sim/testing';
import { KvDatabase } from '@cluster/transactions/testing';
import { describe, expect, it } from 'vitest';
import type { ManagerConfigInput } from '../../../src/generated/options.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const voters = ['n1', 'n2', 'n3'];

class Cluster extends SimulatedCluster {
  override shardCount = 6;
  readonly shardsOfN3: KvDatabase[] = [];
  override createShard = (name: string): KvDatabase => {
    const database = new KvDatabase();
    if (name === 'n3') this.shardsOfN3.push(database);
    return database;
  };

  transfers = 0;
  override onLog = (_name: string, message: string, fields: unknown): void => {
    if (
      message === 'transferred Raft leadership' &&
      (fields as { reason: string }).reason === 'leader balance'
    )
      this.transfers++;
  };

  /** How many shards each of these nodes leads. */
  async spread(names = voters): Promise<readonly number[]> {
    const leaders: string[] = [];
    for (let group = 3; group < 3 + this.shardCount; group++) {
      const route = await this.world.settle(this.at('n1').routeQuery('SET a 1', { group }));
      route.done({ ok: true });
      leaders.push(route.nodeId);
    }
    return names.map((name) => leaders.filter((leader) => leader === name).length);
  }

  async restart(name: string): Promise<void> {
    await this.leave(name);
    await this.start(name);
    await this.untilReady(name);
  }

  async spreadAfter(ms: number, names = voters): Promise<readonly number[]> {
    await this.world.pass(ms);
    return this.spread(names);
  }
}

/** Three voters, of which n3 has just been restarted, and leads nothing. */
async function skewed(configOf: (name: string) => ManagerConfigInput = () => ({})): Promise<Cluster> {
  const cluster = new Cluster(...voters, 'n4');
  const join = cluster.seeds(...voters);
  for (const name of voters) await cluster.start(name, { voters, join, ...configOf(name) });
  await cluster.untilReady(...voters);
  await cluster.restart('n3');
  expect(await cluster.spread(['n3'])).toEqual([0]);
  return cluster;
}

describe('the leaders of the shards', () => {
  it('spread evenly once a restarted voter has been ready for a while, and then stay', async () => {
    const cluster = await skewed();
    expect(await cluster.spreadAfter(9000, ['n3'])).toEqual([0]);
    expect(await cluster.spreadAfter(15_000)).toEqual([2, 2, 2]);
    const { transfers } = cluster;
    expect(await cluster.spreadAfter(20_000)).toEqual([2, 2, 2]);
    expect(cluster.transfers).toBe(transfers);
    expect(cluster.warnings).toEqual([]);
  });

  it('spread over the other voters while one is down', async () => {
    const cluster = await skewed();
    await cluster.leave('n2');
    expect(await cluster.spreadAfter(30_000)).toEqual([3, 0, 3]);
  });

  it('avoid a voter until it has caught up in every shard', async () => {
    const cluster = await skewed();
    const { stateMachine } = cluster.shardsOfN3.at(-1) as KvDatabase;
    const apply = stateMachine.apply.bind(stateMachine);
    stateMachine.apply = (...batch) => {
      stateMachine.apply = apply;
      cluster.world.after(45_000, () => apply(...batch));
    };
    await cluster.world.settle(cluster.at('n1').propose(encode('SET a 1'), { group: 8 }));
    expect(await cluster.spreadAfter(40_000)).toEqual([3, 3, 0]);
    expect(await cluster.spreadAfter(30_000)).toEqual([2, 2, 2]);
  });

  it('avoid a voter whose disk is full', async () => {
    const cluster = await skewed();
    cluster.world.diskOf('n3').full = true;
    for (let write = 0; write < 200; write++) await cluster.query('n1', `SET ${'k'.repeat(200)} ${write}`);
    expect(await cluster.failing('n3')).toHaveProperty('disk');
    expect(await cluster.spreadAfter(40_000)).toEqual([3, 3, 0]);
  });

  it('spread only within the preferred datacenter', async () => {
    const cluster = await skewed((name) => ({
      datacenter: name === 'n2' ? 'west' : 'east',
      leadership: { prefer: 'east' },
    }));
    expect(await cluster.spreadAfter(40_000)).toEqual([3, 0, 3]);
    const { transfers } = cluster;
    expect(await cluster.spreadAfter(20_000)).toEqual([3, 0, 3]);
    expect(cluster.transfers).toBe(transfers);
  });

  it('avoid a voter with `leadership.balance: false`', async () => {
    const cluster = await skewed((name) => ({ leadership: { balance: name !== 'n3' } }));
    expect(await cluster.spreadAfter(40_000)).toEqual([3, 3, 0]);
  });

  it('stay during a backup at another node', async () => {
    const cluster = await skewed();
    cluster.backupDelay = () => new Promise((resolve) => cluster.world.after(40_000, resolve));
    await cluster.world.settle(cluster.at('n3').backup('file'), 60_000);
    expect(cluster.transfers).toBe(0);
    expect(await cluster.spreadAfter(15_000)).toEqual([2, 2, 2]);
  });

  it('stay during a membership change', async () => {
    const cluster = await skewed();
    await cluster.start('n4', { voters: [], join: cluster.seeds(...voters) });
    await cluster.untilReady('n4');
    cluster.setLinks(100);
    const added = cluster.at('n1').addNode({ id: 'n4' });
    await cluster.until('n4 is a member', () => cluster.at('n4').leadership.status().role !== 'none');
    cluster.world.pause('n4');
    await cluster.world.pass(22_000);
    expect(cluster.transfers).toBe(0);
    cluster.world.resume('n4');
    await cluster.world.settle(added);
    await cluster.world.pass(30_000);
    expect((await cluster.spread([...voters, 'n4'])).toSorted((a, b) => a - b)).toEqual([1, 1, 2, 2]);
  });

  it('stay during a rolling restart, and avoid its coordinator until the restart is resumed', async () => {
    const cluster = await skewed();
    const restarted: string[] = [];
    const stops: (() => void)[] = [];
    const restart = ({ id }: { readonly id: string }): Promise<void> =>
      new Promise((resolve) => void (restarted.push(id), stops.push(resolve)));
    cluster
      .at('n1')
      .rollingRestart({ restart, soakMs: 18_000 })
      .catch(() => undefined);
    for (const at of voters.keys()) {
      await cluster.until('the hook is called', () => restarted.length > at);
      // The coordinator is last. The others may balance as soon as it has left, because the restart then waits to be resumed.
      expect(cluster.transfers).toBe(0);
      await cluster.restart(restarted[at] as string);
      stops[at]?.();
    }
    expect(restarted.at(-1)).toBe('n1');
    expect(await cluster.spreadAfter(25_000)).toEqual([0, 3, 3]);
    await cluster.world.settle(cluster.at('n1').rollingRestart({ restart, soakMs: 0, resume: true }));
    expect(await cluster.spreadAfter(25_000)).toEqual([2, 2, 2]);
  });
});
