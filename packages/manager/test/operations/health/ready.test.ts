// `ready()` resolves when a first call works, and otherwise says what is missing.
import { getEventListeners } from 'node:events';
import type { ClusterError } from '@cluster/core';
import { describe, expect, test } from 'vitest';
import type { ReadyOptions } from '../../../src/operations/health/ready-wait.ts';
import { PlacedCluster } from '../../placed-cluster.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const voters = ['n1', 'n2', 'n3'];
const automatic = { voters: { expect: 3 } };
const newCluster = (): SimulatedCluster => new SimulatedCluster(...voters, 'n4', 'n5');

const errorOf = (cluster: SimulatedCluster, name: string, options: ReadyOptions = {}) =>
  cluster.world.settle(
    cluster
      .at(name)
      .ready(options)
      .then(
        () => null,
        (error: ClusterError) => error,
      ),
  );

/** A node without `replicas` hosts no placed shard. */
async function startGateway(cluster: PlacedCluster, name: string, seeds: readonly string[]): Promise<void> {
  const { shards } = cluster;
  cluster.shards = { count: shards.count };
  await cluster.start(name, { voters: [], join: cluster.seeds(...seeds) });
  cluster.shards = shards;
}

/** Each node makes its first calls as soon as it is ready. None has time for an election. */
async function expectServedWhenReady(
  cluster: SimulatedCluster,
  names: readonly string[],
  groups: readonly number[],
) {
  const serve = async (name: string): Promise<void> => {
    const node = cluster.at(name);
    await node.ready({ timeoutMs: 60_000 });
    expect((await node.healthCheck()).reasons).toEqual([]);
    await Promise.all(groups.map((group) => node.query(`SET ${name} 1`, { group, timeoutMs: 500 })));
    expect(await node.locks.tryAcquire(name)).not.toBeNull();
  };
  await cluster.world.settle(Promise.all(names.map(serve)));
}

describe('after ready(), the first calls work', () => {
  test('on listed voters and a gateway, with a shard', async () => {
    const cluster = newCluster();
    await cluster.startAll([...voters, 'n4'], { voters });
    await expectServedWhenReady(cluster, [...voters, 'n4'], [0, 3]);
  });

  test('on automatic voters, a spare and a gateway', async () => {
    const cluster = newCluster();
    await cluster.start('n5', { voters: [], join: cluster.seeds(...voters) });
    await cluster.startAll([...voters, 'n4'], automatic);
    await expectServedWhenReady(cluster, [...voters, 'n4', 'n5'], [0, 3]);
  });

  test('with placed shards, on hosts and a gateway', async () => {
    const cluster = new PlacedCluster({ count: 6, replicas: 3 });
    await startGateway(cluster, 'n5', voters);
    await cluster.startAll([...voters, 'n4'], automatic);
    await expectServedWhenReady(cluster, [...voters, 'n4', 'n5'], [0, ...cluster.groups]);
  });

  test('on a gateway that only uses locks, which passes the probe before its cluster exists', async () => {
    const cluster = newCluster();
    cluster.hasDatabase = false;
    await cluster.start('n1', { ...automatic, join: cluster.seeds(...voters) });
    await cluster.start('n4', { voters: [], join: cluster.seeds('n1') });
    expect((await errorOf(cluster, 'n4', { timeoutMs: 5000 }))?.message).toContain('no voters are known');
    expect(await cluster.isReady('n4')).toBe(true);
    await cluster.startAll(['n2', 'n3'], automatic);
    await expectServedWhenReady(cluster, [...voters, 'n4'], []);
  });

  test('in a cluster that has no voters and expects none, there is nothing to wait for', async () => {
    const cluster = newCluster();
    cluster.hasDatabase = false;
    await cluster.start('n1', { voters: [] });
    expect(await cluster.outcome(cluster.at('n1').ready())).toEqual({ code: 'ok', tookMs: 0 });
  });
});

test('`survives` waits until the first node may stop', async () => {
  const cluster = newCluster();
  await cluster.start('n1', { ...automatic, bootstrap: 'alone' });
  expect(await errorOf(cluster, 'n1')).toBeNull();
  expect((await errorOf(cluster, 'n1', { survives: 1, timeoutMs: 1000 }))?.message).toContain(
    'the cluster tolerates 0 node failures, not 1',
  );
  for (const name of ['n2', 'n3']) await cluster.start(name, { ...automatic, join: cluster.seeds('n1') });
  expect(await errorOf(cluster, 'n1', { survives: 1 })).toBeNull();
  cluster.world.crash('n1');
  expect(await cluster.query('n2', 'SET a 1')).toBe('ok');
});

test('a placed shard that has lost its hosts does not hold up a node', async () => {
  const cluster = await PlacedCluster.started(5, { count: 2, replicas: 3 });
  const lost = cluster.hostsOf(3).slice(0, 2);
  const others = cluster.world.nodes.slice(0, 5).filter((one) => !lost.includes(one));
  for (const host of lost) cluster.world.crash(host);
  await startGateway(cluster, 'n6', others);
  expect(await cluster.queryShard('n6', 3, 'COUNT', 5000)).toMatch(/^MANAGER_/);
  for (const name of [...others, 'n6'])
    expect(await errorOf(cluster, name, { timeoutMs: 60_000 })).toBeNull();
});

test('a restarted voter is ready only with the writes that it has missed', async () => {
  const cluster = newCluster();
  await cluster.startAll(voters, { voters });
  expect(await cluster.query('n1', 'SET a 1')).toBe('ok');
  cluster.world.crash('n3');
  expect(await cluster.query('n1', 'SET a 2')).toBe('ok');
  await cluster.start('n3');
  expect(await errorOf(cluster, 'n3')).toBeNull();
  const { rows } = await cluster.world.settle(
    cluster.at('n3').read('GET a', { consistency: 'stale', local: true }),
  );
  expect(rows).toEqual([[2]]);
});

describe('the error says what is missing', () => {
  test('a quorum that was lost a moment ago, on the last voter and on a gateway', async () => {
    const cluster = newCluster();
    await cluster.startAll([...voters, 'n4'], { voters });
    await expectServedWhenReady(cluster, [...voters, 'n4'], [0]);
    for (const name of ['n1', 'n2']) cluster.world.crash(name);
    await cluster.world.pass(5000);
    for (const name of ['n3', 'n4'])
      expect((await errorOf(cluster, name, { timeoutMs: 1000 }))?.message).toMatch(/quorum: 1 of 3 voters/);
  });

  test('a quorum, on timeout and on abort, and the log says it once', async () => {
    const cluster = newCluster();
    await cluster.start('n1', { voters });
    const message = expect.stringContaining('1 of 3 voters reachable');
    const stop = new AbortController();
    expect(await errorOf(cluster, 'n1', { timeoutMs: 40_000, signal: stop.signal })).toMatchObject({
      code: 'MANAGER_NOT_READY',
      retry: 'safe',
      message,
    });
    expect(cluster.warnings.filter((line) => line.includes('ready()'))).toHaveLength(1);
    expect(getEventListeners(stop.signal, 'abort')).toEqual([]);
    const waiting = errorOf(cluster, 'n1', { signal: stop.signal });
    stop.abort('enough');
    expect(await waiting).toMatchObject({
      name: 'AbortError',
      cause: 'enough',
      stateChanged: false,
      message,
    });
  });

  test('hosts for the shards, although the probe passes', async () => {
    const cluster = new PlacedCluster({ count: 2, replicas: 3 });
    await cluster.start('n1', { ...automatic, bootstrap: 'alone' });
    await startGateway(cluster, 'n4', ['n1']);
    await cluster.untilReady('n1', 'n4');
    for (const name of ['n1', 'n4'])
      expect((await errorOf(cluster, name, { timeoutMs: 5000 }))?.message).toMatch(/records: .*shard/);
  });
});

describe('it does not hang', () => {
  test('before start(), unless that is called in the same tick', async () => {
    const cluster = newCluster();
    cluster.world.restart('n1');
    expect((await errorOf(cluster, 'n1'))?.code).toBe('MANAGER_NOT_RUNNING');
    const node = cluster.at('n1');
    await cluster.world.settle(Promise.all([node.ready(), node.start()]));
    expect(await cluster.query('n1', 'SET a 1', 100)).toBe('ok');
  });

  test.each([
    ['stop', 'MANAGER_STOPPED'],
    ['leave', 'MANAGER_LEFT'],
  ] as const)('during and after %s()', async (method, code) => {
    const cluster = newCluster();
    await cluster.start('n1', automatic);
    const waiting = cluster.outcome(cluster.at('n1').ready());
    const ending = cluster.at('n1')[method]();
    expect(await waiting).toEqual({ code, tookMs: 0 });
    await cluster.world.settle(ending);
    expect((await errorOf(cluster, 'n1'))?.code).toBe(code);
  });

  test('when the seeds have refused the node', async () => {
    const cluster = newCluster();
    await cluster.start('n2', { voters: ['n2'], clusterName: 'other' });
    await cluster.start('n1', { ...automatic, join: cluster.seeds('n2') });
    expect((await errorOf(cluster, 'n1', { timeoutMs: 60_000 }))?.code).toBe('SWIM_LABEL_MISMATCH');
  });

  test('on the loser of a split brain', async () => {
    const cluster = newCluster();
    for (const name of ['n1', 'n2']) {
      await cluster.start(name, {});
      expect(await cluster.query(name, `SET ${name} 1`)).toBe('ok');
    }
    await expect(cluster.join('n2', 'n1')).rejects.toMatchObject({ code: 'MANAGER_VOTERS_REQUIRED' });
    expect((await errorOf(cluster, 'n2', { timeoutMs: 60_000 }))?.code).toBe('MANAGER_SPLIT_BRAIN');
    expect(await errorOf(cluster, 'n1', { timeoutMs: 60_000 })).toBeNull();
  });

  test('when the state machine has failed', async () => {
    const cluster = new PlacedCluster({ count: 1 });
    await cluster.start('n1');
    expect(await errorOf(cluster, 'n1')).toBeNull();
    cluster.survives = () => {
      throw new Error('the disk is gone');
    };
    await cluster.query('n1', 'SET a 1');
    expect(await errorOf(cluster, 'n1')).toMatchObject({
      code: 'MANAGER_LOG_FAILED',
      message: expect.stringContaining('the disk is gone'),
    });
  });
});
