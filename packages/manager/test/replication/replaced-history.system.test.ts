// Processes that outlive the cluster's history, which was replaced without a restore: whole nodes in virtual time.
import { describe, expect, it } from 'vitest';
import type { PortableClient } from '../../src/client/client.ts';
import type { ManagerConfigInput } from '../../src/generated/options.ts';
import { simulatedClient } from '../simulated-client.ts';
import { SimulatedCluster } from '../simulated-cluster.ts';

const command = (text: string): Uint8Array => new TextEncoder().encode(text);

/** A voter `n1` and a gateway `g`. `replace()` puts back a cold copy of the voter, or wipes it. */
async function setUp(how = 'copy', more: ManagerConfigInput = {}) {
  const cluster = new SimulatedCluster('n1', 'g');
  const { world } = cluster;
  await cluster.start('n1', { voters: ['n1'], ...more });
  await cluster.query('n1', 'SET kept 1');
  world.crash('n1');
  const copy = { names: world.diskOf('n1').names.copy(), database: undefined };
  await cluster.start('n1');
  await cluster.start('g', { voters: ['n1'], join: cluster.seeds('n1'), ...more });
  await cluster.untilReady('n1', 'g');
  const replace = async (): Promise<void> => {
    world.crash('n1');
    if (how === 'copy') world.diskOf('n1').restore(copy);
    else cluster.wipe('n1');
    await cluster.start('n1');
    await world.pass(15_000);
  };
  const write = (client: Pick<PortableClient, 'query'>, key: string) =>
    world.settle(client.query(`ADD ${key} 1`));
  const valuesOf = async (keys: readonly string[], group = 0): Promise<unknown[]> => {
    const results = await world.settle(
      Promise.all(keys.map((key) => cluster.at('n1').read(`GET ${key}`, { group }))),
    );
    return results.map(({ rows }) => rows[0]?.[0]);
  };
  /** Fills the log, so that its next entry gets this index. */
  const fillTo = async (next: number, group = 0): Promise<void> => {
    let index = 0;
    while (index < next - 1)
      ({ index } = await world.settle(cluster.at('n1').propose(command('SET x 1'), { group })));
    expect(index).toBe(next - 1);
  };
  return { cluster, world, replace, write, valuesOf, fillTo };
}

describe('a client session ID that the new history assigns again', () => {
  it.each([
    ['copy', 'n1', 0],
    ['wipe', 'n1', 0],
    ['copy', 'g', 0],
    ['copy', 'n1', 3],
    ['copy', 'g', 3],
  ])('loses no write of either process: %s, through %s, group %i', async (how, node, group) => {
    const permissions = group === 0 ? {} : { clients: { web: { databases: ['stock'] } } };
    const { cluster, fillTo, replace, valuesOf, write } = await setUp(how, permissions);
    const old = await simulatedClient(cluster, 'old', [node]);
    await fillTo(30, group);
    expect((await write(old, 'before')).index).toBe(31);
    await replace();
    const fresh = await simulatedClient(cluster, 'fresh', [node]);
    await fillTo(30, group);
    expect((await write(fresh, 'a')).index).toBe(31);
    await write(fresh, 'b');
    await write(old, 'c');
    await write(old, 'd');
    await write(fresh, 'e');
    expect(await valuesOf(['before', 'a', 'b', 'c', 'd', 'e'], group)).toEqual([null, 1, 1, 1, 1, 1]);
  });

  it.each(['query', 'propose', 'sendMessage'] as const)('loses no %s() of a gateway', async (method) => {
    const { cluster, fillTo, replace, valuesOf, world } = await setUp();
    const gateway = cluster.at('g');
    const group = method === 'propose' ? 3 : 0;
    // An ID that openSession() can give in this group.
    const id = group === 0 ? 32 : 33;
    const send: (sql: string) => Promise<unknown> = {
      query: (sql: string) => gateway.query(sql),
      propose: (sql: string) => gateway.propose(command(sql), { group }),
      sendMessage: (sql: string) => gateway.sendMessage('n1', { kind: 'Query', sql }),
    }[method];
    await fillTo(id, group);
    await world.settle(send('ADD before 1'));
    await replace();
    await fillTo(id, group);
    const clientId = await world.settle(gateway.openSession({ group }));
    expect(clientId).toBe(id);
    await world.settle(gateway.propose(command('ADD a 1'), { group, session: { clientId, sequence: 2 } }));
    await world.settle(send('ADD b 1'));
    expect(await valuesOf(['a', 'b'], group)).toEqual([1, 1]);
  });

  it('lets another process resume an explicit session, but not in an implicit session of the new history', async () => {
    const { cluster, fillTo, replace, valuesOf, world, write } = await setUp();
    const first = await simulatedClient(cluster, 'first', ['n1']);
    const second = await simulatedClient(cluster, 'second', ['g']);
    await fillTo(32);
    const session = { clientId: await world.settle(first.openSession()), sequence: 1 };
    for (const client of [first, second]) await world.settle(client.query('ADD a 1', { session }));
    expect(await valuesOf(['a'])).toEqual([1]);
    await replace();
    await fillTo(32);
    await write(second, 'b');
    expect((await cluster.outcome(first.query('ADD a 1', { session }))).code).toBe('MANAGER_SESSION_EXPIRED');
  });

  it('reports a write that was in flight as in doubt', async () => {
    const { cluster, replace, valuesOf, write } = await setUp();
    const client = await simulatedClient(cluster, 'old', ['n1']);
    // The client sends an unknown statement as a read first, so it has to know this one.
    await write(client, 'a');
    const inFlight = client.query('ADD a 1').catch((error: unknown) => error);
    await replace();
    expect(await cluster.world.settle(inFlight)).toMatchObject({
      code: 'MANAGER_SESSION_EXPIRED',
      retry: 'unsafe',
    });
    await write(client, 'b');
    expect(await valuesOf(['a', 'b'])).toEqual([null, 1]);
  });
});

describe('a position from before cold copies were put back', () => {
  it.each([20, 60])('ends an open change feed when the new log has %i entries', async (length) => {
    const { cluster, fillTo, replace, world, write } = await setUp();
    const client = await simulatedClient(cluster, 'old', ['n1']);
    await fillTo(30);
    await write(client, 'before');
    const feed = cluster.at('g').logEntries({ fromIndex: 31 });
    expect((await world.settle(feed.next())).value).toMatchObject({ index: 31 });
    await replace();
    await fillTo(length);
    expect((await cluster.outcome(feed.next())).code).toBe('MANAGER_LOG_ENTRIES_GONE');
  });

  it.each(['client', 'gateway'])(
    'lets a %s read the new data, but fails an explicit minIndex',
    async (who) => {
      const { cluster, fillTo, replace, write } = await setUp();
      const client = who === 'client' ? await simulatedClient(cluster, 'old', ['n1']) : cluster.at('g');
      await fillTo(30);
      await write(client, 'before');
      await replace();
      expect((await cluster.world.settle(client.query('GET kept'))).rows).toEqual([[1]]);
      expect((await cluster.outcome(client.query('GET kept'))).tookMs).toBeLessThan(100);
      expect((await cluster.outcome(client.query('GET kept', { minIndex: 31 }))).code).toBe(
        who === 'client' ? 'MANAGER_QUERY_TIMEOUT' : 'MANAGER_REPLICA_BEHIND',
      );
    },
  );
});

it('serves no read at a fenced node, but a backup', async () => {
  const cluster = new SimulatedCluster('a', 'b');
  cluster.hasShard = false;
  for (const name of ['a', 'b']) {
    await cluster.start(name, {});
    await cluster.query(name, 'SET key 1');
  }
  const client = await simulatedClient(cluster, 'web', ['b']);
  await expect(cluster.join('b', 'a')).rejects.toMatchObject({ code: 'MANAGER_VOTERS_REQUIRED' });
  await cluster.world.pass(15_000);
  const fenced = cluster.at('b');
  const calls: Record<string, () => Promise<unknown>> = {
    linearizable: () => fenced.query('GET key', { consistency: 'linearizable' }),
    ofClient: () => client.query('GET key', { consistency: 'linearizable' }),
    read: () => fenced.read('GET key'),
    lease: () => fenced.read('GET key', { consistency: 'lease' }),
    rows: () => fenced.rows('GET key').next(),
    barrier: () => fenced.barrier(),
    ownWrites: () => fenced.query('GET key'),
    stale: () => fenced.read('GET key', { consistency: 'stale' }),
    backup: () => fenced.backup('file'),
  };
  const codes: Record<string, string> = {};
  for (const [name, call] of Object.entries(calls)) codes[name] = (await cluster.outcome(call())).code;
  expect(codes).toEqual({
    ...Object.fromEntries(Object.keys(calls).map((name) => [name, 'MANAGER_SPLIT_BRAIN'])),
    backup: 'ok',
  });
});

describe('a lock that a spare holds', () => {
  const voters = ['n1', 'n2', 'n3'];
  async function locked(isStateless: boolean) {
    const cluster = new SimulatedCluster(...voters, 'n4');
    cluster.hasDatabase = false;
    if (isStateless) for (const name of [...voters, 'n4']) cluster.inMemory.add(name);
    const config = {
      voters: { expect: 3 },
      join: cluster.seeds(...voters),
      coordination: { leaseTtlMs: 16_000 },
      messaging: { idleCloseMs: 10_000 },
    };
    await cluster.startAll(voters, config);
    await cluster.untilReady(...voters);
    await cluster.start('n4', config);
    await cluster.untilReady('n4');
    return { cluster, lock: await cluster.world.settle(cluster.at('n4').locks.acquire('job')) };
  }

  it.each([100, 45_000])('is dropped when the stateless voters are killed %i ms later', async (afterMs) => {
    const { cluster, lock } = await locked(true);
    await cluster.world.pass(afterMs);
    expect(lock.isHeld()).toBe(true);
    for (const name of voters) cluster.world.crash(name, { keepsMemory: true });
    await cluster.world.pass(100);
    expect([lock.isHeld(), lock.signal.aborted]).toEqual([false, true]);
    for (const name of voters) await cluster.start(name);
    const next = await cluster.world.settle(cluster.at('n1').locks.acquire('job'));
    expect(next.fencingToken).toBeGreaterThan(lock.fencingToken);
  });

  it('is kept while stateless voters restart one by one', async () => {
    const { cluster, lock } = await locked(true);
    for (const name of voters) {
      cluster.world.crash(name, { keepsMemory: true });
      await cluster.start(name);
      await cluster.untilReady(...voters);
      await cluster.world.pass(3000);
    }
    expect(lock.isHeld()).toBe(true);
  });

  it('is kept while voters with data directories restart together', async () => {
    const { cluster, lock } = await locked(false);
    for (const name of voters) cluster.world.crash(name, { keepsMemory: true });
    for (const name of voters) await cluster.start(name);
    await cluster.world.pass(20_000);
    expect(lock.isHeld()).toBe(true);
  });
});
