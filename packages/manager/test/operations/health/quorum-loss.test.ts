/** What the log output and the errors of calls say in incidents whose cause is known. */
import type { ClusterError } from '@cluster/core';
import { describe, expect, it } from 'vitest';
import type { PortableClient } from '../../../src/client/client.ts';
import { PlacedCluster } from '../../placed-cluster.ts';
import { followingClient } from '../../simulated-client.ts';
import { type Manager, SimulatedCluster } from '../../simulated-cluster.ts';

type Calls = Readonly<Record<string, () => Promise<unknown>>>;

const timeoutMs = 1500;

const clientCalls = (caller: Manager | PortableClient, group: number): Calls => ({
  read: () => caller.query('COUNT', { group, timeoutMs }),
  write: () => caller.query('SET a 1', { group, timeoutMs }),
  rows: () => caller.rows('COUNT', { group, timeoutMs }).next(),
});

const nodeCalls = (node: Manager, group: number, participant: string): Calls => ({
  ...clientCalls(node, group),
  'read()': () => node.read('COUNT', { group, timeoutMs }),
  barrier: () => node.barrier({ group, timeoutMs }),
  transaction: () => node.transactions.run((tx) => tx.query('SET a 1', { participant }), { timeoutMs }),
});

async function expectCause({ world }: SimulatedCluster, calls: Calls, text: string): Promise<void> {
  for (const [name, call] of Object.entries(calls)) {
    const beganMs = world.nowMs;
    const error = (await world.settle(call().catch((thrown: unknown) => thrown))) as ClusterError;
    expect(`${name}: ${error.message}`).toContain(text);
    const [line, weakerLevels] = error.line.split('If older data will do');
    expect(`${name}: ${line}`).not.toMatch(/maxStalenessMs|longer timeout/);
    // rows() has the advice only where it falls back to read().
    expect([name, weakerLevels !== undefined && name !== 'rows']).toEqual([name, name.startsWith('read')]);
    // The explanation does not delay the error of a query.
    const limitMs = name === 'read' || name === 'write' ? timeoutMs + 50 : Infinity;
    expect(world.nowMs - beganMs).toBeLessThan(limitMs);
  }
}

const linesOf = ({ warnings }: SimulatedCluster, node = ''): readonly string[] =>
  warnings.filter((line) => line.startsWith(node) && /quorum|a replica|all replicas/.test(line));

describe('a placed shard that loses two hosts', () => {
  it('is named with these hosts by every call, and once in the log output at its start and its end', async () => {
    const cluster = await PlacedCluster.started(5, { count: 2, replicas: 3 }, { voters: { expect: 3 } });
    const { world } = cluster;
    const all = world.nodes.slice(0, 5);
    await cluster.until(
      'the replicas are spread',
      async () => {
        const { shards = [] } = await world.settle(cluster.at('n1').status());
        const hosts = shards.flatMap((shard) => (shard.move ? [] : shard.hosts.map(({ id }) => id)));
        return hosts.length === 6 && new Set(hosts).size === 5;
      },
      200_000,
    );
    await world.pass(20_000);
    expect(linesOf(cluster)).toEqual([]);

    const voters = cluster.voters('n1').split(',');
    const isVoter = (id: string): number => Number(voters.includes(id));
    const group = cluster.groups.find((one) => !cluster.hostsOf(one).every(isVoter)) ?? 0;
    const [first = '', second = '', host = ''] = cluster
      .hostsOf(group)
      .toSorted((a, b) => isVoter(a) - isVoter(b));
    const other = all.find((id) => !cluster.hostsOf(group).includes(id)) ?? '';
    const client = await followingClient(cluster, 'web', all);
    const [name, dead] = [`shard-${group}`, [first, second].toSorted()];
    const text = `${name} has no quorum: ${dead.join(', ')} are unreachable`;
    for (const id of dead) world.crash(id);
    await world.pass(12_000);
    // No node can tell this from a partition, beyond which the two hosts would take writes.
    const seenBy = (id: string): string => `${text} (the view of ${id}: they may be down or cut off)`;
    for (const id of [host, other])
      await expectCause(cluster, nodeCalls(cluster.at(id), group, name), `${seenBy(id)}.`);
    await expectCause(cluster, clientCalls(client, group), `${text} (the view of `);

    for (const id of dead) await cluster.start(id);
    await world.pass(20_000);
    for (const id of [host, other])
      expect(linesOf(cluster, id).filter((line) => line.includes(name))).toEqual([
        `${id}: ${seenBy(id)}`,
        expect.stringMatching(`^${id}: ${name} has a quorum again, after about [\\d.]+ s$`),
      ]);
    for (const id of dead) expect(linesOf(cluster, id)).toEqual([]);
  });
});

describe('three voters with eight shards', () => {
  const voters = ['a', 'b', 'c'];
  const view = '(the view of a, which may itself be cut off)';
  const started = async (): Promise<SimulatedCluster> => {
    const cluster = new SimulatedCluster(...voters, 'gateway');
    cluster.shardCount = 8;
    await cluster.startAll(voters, { voters });
    await cluster.untilReady(...voters);
    await cluster.world.pass(6000);
    return cluster;
  };

  it('log nothing while the cluster waits for its first quorum', async () => {
    const cluster = new SimulatedCluster(...voters);
    await cluster.start('a', { voters, join: cluster.seeds(...voters) });
    await cluster.world.pass(70_000);
    expect(linesOf(cluster)).toEqual([]);
  });

  it('log nothing for a rolling restart, and one line for a voter that stays down', async () => {
    const cluster = await started();
    for (const id of voters) {
      cluster.world.crash(id);
      await cluster.world.pass(5000);
      await cluster.start(id);
      await cluster.untilReady(id);
    }
    await cluster.world.pass(10_000);
    expect(linesOf(cluster)).toEqual([]);

    cluster.world.crash('c');
    // This timeout is caused by at most an election.
    const call = cluster.at('a').query('SET a 1', { group: 3, timeoutMs: 1 });
    await expect(cluster.world.settle(call)).rejects.toThrow(/^(?!.*quorum)/);
    await cluster.world.pass(120_000);
    expect(linesOf(cluster, 'a')).toEqual([
      'a: stock, stock1, stock2, stock3, stock4 and 3 more are missing a replica: c is unreachable',
    ]);
    const leader = cluster.at('a').leadership.status().leaderId ?? '';
    expect((await cluster.failing(leader))['followers']).toMatch(/^c has not responded for [\d.]+ s$/);
  });

  it('claim no outage when one is isolated, which says that the view is its own', async () => {
    const cluster = await started();
    cluster.world.partition([['a'], ['b', 'c']]);
    await cluster.world.pass(30_000);
    expect(await cluster.query('b', 'SET a 1')).toBe('ok');
    expect(linesOf(cluster).filter((line) => line.includes('quorum'))).toEqual([
      `a: the main group, stock, stock1, stock2, stock3 and 4 more have no quorum: b, c are unreachable ${view}`,
    ]);
  });

  it('name the missing voters of the main group, also at a gateway and a client', async () => {
    const cluster = await started();
    await cluster.start('gateway', { voters, join: cluster.seeds(...voters) });
    await cluster.untilReady('gateway');
    const client = await followingClient(cluster, 'web', voters);
    for (const id of ['b', 'c']) cluster.world.crash(id);
    await cluster.world.pass(12_000);
    const text = 'The main group has no quorum: b, c are unreachable';
    const node = cluster.at('a');
    const propose = (): Promise<unknown> => node.propose(new Uint8Array(1), { timeoutMs });
    await expectCause(cluster, { ...nodeCalls(node, 0, 'main'), propose }, `${text} ${view}.`);
    await expectCause(cluster, clientCalls(cluster.at('gateway'), 0), text);
    await expectCause(cluster, clientCalls(client, 0), text);
  });
});
