// `removeNode()` against concurrent changes, deadlines, aborts and `stop()`, through the public API of whole simulated nodes.
import type { ClusterError } from '@cluster/core';
import { describe, expect, it } from 'vitest';
import { PlacedCluster } from '../../placed-cluster.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const config = { voters: { expect: 3 } };

const errorOf = (cluster: SimulatedCluster, call: Promise<unknown>): Promise<unknown> =>
  cluster.world.settle(call.catch((error: ClusterError) => error));

async function shardHosts(cluster: PlacedCluster): Promise<readonly string[]> {
  const { shards = [] } = await cluster.world.settle(cluster.at('n2').status());
  return shards.flatMap(({ hosts }) => hosts.map(({ id }) => id));
}

/** Only n1 still has `replicas: 'all'`, so the number takes effect when it restarts or leaves the main group. n4 is a spare. */
async function duringRollout(): Promise<PlacedCluster> {
  const cluster = await PlacedCluster.started(3, { count: 2 }, config);
  cluster.shards = { count: 2, replicas: 3 };
  for (const id of ['n2', 'n3']) {
    await cluster.start(id);
    await cluster.untilReady('n1', 'n2', 'n3');
  }
  await cluster.start('n4', { ...config, join: cluster.seeds('n2') });
  await cluster.untilReady('n4');
  return cluster;
}

describe("while `shards.replicas` changes from 'all' to a number", () => {
  it('a removal that has begun without a drain drains the node, which deletes its replicas', async () => {
    const cluster = await duringRollout();
    await cluster.start('n1');
    await cluster.world.settle(cluster.at('n2').removeNode('n1'));
    expect(await shardHosts(cluster)).not.toContain('n1');
    expect(cluster.groups.flatMap((group) => cluster.hostsOf(group))).not.toContain('n1');
    expect(cluster.voters('n2')).toBe('n2,n3,n4');
  });

  it('a removal without a quorum fails with the codes of a membership change', async () => {
    const cluster = await duringRollout();
    for (const id of ['n1', 'n3']) cluster.world.crash(id);
    const n2 = cluster.at('n2');
    const { code, tookMs } = await cluster.outcome(n2.removeNode('n4', { timeoutMs: 700 }));
    expect(code).toBe('MANAGER_CHANGE_UNFINISHED');
    expect(tookMs).toBeLessThan(1000);
    const abort = new AbortController();
    const aborted = n2.removeNode('n4', { signal: abort.signal });
    const stopped = n2.removeNode('n4').catch((error: ClusterError) => error.code);
    await cluster.world.pass(300);
    abort.abort();
    expect((await cluster.outcome(aborted)).code).toBe('MANAGER_ABORTED');
    await cluster.world.settle(n2.stop());
    expect(await cluster.world.settle(stopped)).toBe('MANAGER_STOPPED');
  });

  /** The call is aborted when n1 has left the main group, and before it has left the shards. */
  async function leftMainGroup(): Promise<PlacedCluster> {
    const cluster = await duringRollout();
    const abort = new AbortController();
    cluster.at('n2').onEvent((event) => {
      if (event.type === 'RosterChanged' && !event.voters.includes('n1')) abort.abort();
    });
    const call = cluster.at('n2').removeNode('n1', { signal: abort.signal });
    expect((await cluster.outcome(call)).code).toMatch(/_ABORTED$/);
    return cluster;
  }

  /** The error of the first retry that waits only for the shards. */
  async function leftControlStore(cluster: PlacedCluster): Promise<unknown> {
    const retry = () => errorOf(cluster, cluster.at('n2').removeNode('n1', { timeoutMs: 200 }));
    // The control store removes n1 first. If n1 leads it, that takes a leadership transfer.
    let error = await retry();
    for (let left = 10; left > 0 && (error as ClusterError).message === 'The call timed out.'; left--)
      error = await retry();
    return error;
  }

  it('a retry waits for the shards that still list the node, and its timeout names them', async () => {
    const cluster = await leftMainGroup();
    expect(await leftControlStore(cluster)).toMatchObject({
      code: 'MANAGER_CHANGE_UNFINISHED',
      message: expect.stringContaining('n1 has left the main group, but it is still a member of'),
      stateChanged: true,
    });
    await cluster.world.settle(cluster.at('n2').removeNode('n1'));
    expect(await shardHosts(cluster)).not.toContain('n1');
  });

  it('a retry does not wait for the shards of a node that is down', async () => {
    const cluster = await leftMainGroup();
    await leftControlStore(cluster);
    // The shards have four voters, so they cannot remove n1 now.
    for (const id of ['n1', 'n4']) cluster.world.crash(id);
    await cluster.until('both are dead', () => cluster.at('n2').getAliveMembers().length === 2);
    expect((await cluster.outcome(cluster.at('n2').removeNode('n1', { timeoutMs: 5000 }))).code).toBe('ok');
    expect(await shardHosts(cluster)).toContain('n1');
  });
});

describe('with automatic voters', () => {
  const voters = ['n1', 'n2', 'n3'];

  async function withSpares(...spares: readonly string[]) {
    const cluster = new SimulatedCluster(...voters, ...spares);
    await cluster.startAll(voters, config);
    await cluster.untilReady(...voters);
    for (const id of spares)
      await cluster.start(id, { ...config, bootstrap: 'never', join: cluster.seeds(...voters) });
    await cluster.untilReady(...spares);
    const counts: number[] = [];
    cluster.at('n3').onEvent((event) => event.type === 'RosterChanged' && counts.push(event.voters.length));
    return { cluster, counts };
  }

  it('concurrent removals of one voter promote one successor, and an abort ends only its own call', async () => {
    const { cluster, counts } = await withSpares('s1', 's2');
    const abort = new AbortController();
    const aborted = cluster.at('n2').removeNode('n1', { signal: abort.signal });
    const others = Promise.all(['n2', 'n3', 's2'].map((at) => cluster.at(at).removeNode('n1')));
    await cluster.world.pass(5);
    abort.abort();
    expect((await cluster.outcome(aborted)).code).toMatch(/_ABORTED$/);
    await cluster.world.settle(others);
    expect(cluster.voters('n3')).toBe('n2,n3,s1');
    expect([Math.min(...counts), Math.max(...counts)]).toEqual([3, 4]);
  });

  it('of two removals that count on the same surplus voter, the later one promotes another', async () => {
    const { cluster, counts } = await withSpares('s1', 's2');
    await cluster.world.settle(cluster.at('n3').addNode({ id: 's1' }));
    await cluster.world.settle(Promise.all(['n1', 'n2'].map((id) => cluster.at('n3').removeNode(id))));
    expect(cluster.voters('n3')).toBe('n3,s1,s2');
    expect(Math.min(...counts)).toBe(3);
  });

  it('a removal that has timed out revokes nothing, and its retry does', async () => {
    const { cluster } = await withSpares('s1');
    const n2 = cluster.at('n2');
    expect(await cluster.outcome(n2.removeNode('n1', { bar: true, timeoutMs: 50 }))).toEqual({
      code: 'MANAGER_CHANGE_UNFINISHED',
      tookMs: expect.closeTo(50),
    });
    await cluster.world.pass(1000);
    expect(n2.revoked()).toEqual([]);
    await cluster.world.settle(n2.removeNode('n1', { bar: true }));
    expect(n2.revoked()).toEqual(['node/n1']);
    expect(n2.getClusterMembers().map(({ id }) => id)).not.toContain('n1');
    await cluster.world.settle(n2.removeNode('n1', { mustExist: true }));
  });
});
