// The options that select a shard, in clients and transactions: whole nodes in virtual time.
import { KvDatabase } from '@cluster/transactions/testing';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { SentQueries } from '../../../src/data/queries/sent-queries.ts';
import { controlMessages } from '../../../src/network/messaging/control-messages.ts';
import { simulatedClient } from '../../simulated-client.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

/** Of two shards, it selects group 4. */
const shardKey = '123456789';
const invalid = 'MANAGER_ARGUMENT_INVALID';
const counted = (count: number) => () => ({ shards: { count, open: () => new KvDatabase() } });

async function setUp({ voters = ['n1'], databases = ['main', 'shard-3', 'shard-4'] } = {}) {
  const cluster = new SimulatedCluster(...voters);
  cluster.createOptions = counted(2);
  await cluster.startAll(voters, { voters, clients: { web: { changes: true, databases } } });
  await cluster.untilReady(...voters);
  const { world } = cluster;
  const valueIn = async (group: number): Promise<unknown> =>
    (await cluster.at('n1').read('GET a', { group })).rows[0]?.[0] ?? 0;
  const stored = (): Promise<unknown[]> => world.settle(Promise.all([0, 3, 4].map(valueIn)));
  const codeOf = async (call: Promise<unknown>): Promise<string> => (await cluster.outcome(call)).code;
  return { cluster, codeOf, node: cluster.at('n1'), stored, world };
}

describe('a client', () => {
  it('keeps the shard count until its connection changes', async () => {
    const { cluster, world } = await setUp();
    let fetches = 0;
    const client = await simulatedClient(cluster, 'web', ['n1'], (messenger) => ({
      ...messenger,
      request: (to, type, ...rest) => {
        if (type === controlMessages.catalogue.id) fetches++;
        return messenger.request(to, type, ...rest);
      },
    }));
    await world.settle(client.shards());
    await world.pass(5000);
    fetches = 0;
    expect([(await world.settle(client.shardOf({ shardKey }))).group, fetches]).toEqual([4, 0]);
    world.crash('n1');
    cluster.wipe('n1');
    cluster.createOptions = counted(1);
    await cluster.start('n1');
    await world.pass(15_000);
    expect((await world.settle(client.shardOf({ shardKey }))).group).toBe(3);
  });

  it('starts the feed of a shard key after a long outage', async () => {
    const { cluster, node, world } = await setUp();
    const client = await simulatedClient(cluster, 'web', ['n1']);
    const { index } = await world.settle(node.query('ADD a 1', { shardKey }));
    world.crash('n1');
    const next = client.logEntries({ shardKey, fromIndex: index ?? 0 }).next();
    await world.pass(40_000);
    await cluster.start('n1');
    expect((await world.settle(next)).value).toMatchObject({ index });
  });

  it.each([{ group: 3 }, { participant: 'shard-3' }])(
    'that connects with %o uses no other database unasked',
    async (options) => {
      for (const [databases, code, values] of [
        [['main', 'shard-3'], invalid, [0, 1, 0]],
        [['shard-3'], 'ok', [0, 11, 0]],
      ] as const) {
        const { cluster, codeOf, stored, world } = await setUp({ databases: [...databases] });
        const client = await simulatedClient(cluster, 'web', ['n1'], undefined, options);
        await world.settle(client.query('ADD a 1', { group: 3 }));
        expect([await codeOf(client.query('ADD a 10')), await stored()]).toEqual([code, values]);
      }
    },
  );
});

describe('a query', () => {
  it.each(['client', 'node'])('of a %s reads a reused session object at the call', async (who) => {
    const { cluster, node, stored, world } = await setUp();
    const caller = who === 'node' ? node : await simulatedClient(cluster, 'web', ['n1']);
    const session = { clientId: await world.settle(caller.openSession({ group: 4 })), sequence: 0 };
    const writes = [{ shardKey }, { shardKey }, { group: 4 }, { group: 4 }].map((to) => {
      session.sequence++;
      return caller.query('ADD a 1', { ...to, session });
    });
    await world.settle(Promise.all(writes));
    expect(await stored()).toEqual([0, 0, 4]);
  });

  it('in a message keeps its parameters while its shard key waits for the catalogue', async () => {
    const voters = ['n1', 'n2', 'n3'];
    const cluster = new SimulatedCluster(...voters);
    cluster.createOptions = counted(2);
    await cluster.start('n1', { voters });
    const node = cluster.at('n1');
    const send = vi.spyOn(SentQueries.prototype, 'send').mockResolvedValue(undefined);
    onTestFinished(() => send.mockRestore());
    const params = ['first'];
    const sent = node.sendMessage(
      'n1',
      { kind: 'Query', sql: 'GET a', params },
      { shardKey, timeoutMs: 60_000 },
    );
    params[0] = 'second';
    expect(send).not.toHaveBeenCalled();
    await cluster.startAll(['n2', 'n3'], { voters, join: cluster.seeds(...voters) });
    await cluster.world.settle(sent);
    expect(send.mock.calls[0]?.[1].params).toEqual(['first']);
  });

  it.each(['shard', 'shardKey'])(
    'of a listed shard may have a property %s only beside its group',
    async (name) => {
      const cluster = new SimulatedCluster('n1');
      await cluster.start('n1', { voters: ['n1'] });
      const send = async (to: object): Promise<string> =>
        (await cluster.outcome(cluster.at('n1').query('ADD a 1', { ...to, [name]: 'eu' }))).code;
      expect([await send({ group: 3 }), await send({})]).toEqual(['ok', invalid]);
    },
  );
});

describe('a transaction', () => {
  it.each<object>([{ group: 3 }, { participant: 'shard-3' }, { shard: 'eu' }])(
    'with %o runs only statements that name their database',
    async (options) => {
      const { codeOf, node, stored } = await setUp();
      const run = (where: object): Promise<string> =>
        codeOf(node.transactions.run((one) => one.query('ADD a 1', [], where), options));
      expect(await run({ ...options, participant: 'shard-3' })).toBe('ok');
      expect(await run({ participant: 'main' })).toBe('ok');
      expect(await run({})).toBe(invalid);
      expect(await stored()).toEqual([1, 1, 0]);
    },
  );

  it('takes the write lock of its shard after a conflict', async () => {
    const { cluster, node, stored, world } = await setUp({ voters: ['n1', 'n2', 'n3'] });
    const rivals: Promise<unknown>[] = [];
    await world.settle(
      node.transactions.run(
        async (one) => {
          const { rows } = await one.query('GET a');
          rivals.push(cluster.at('n2').query('ADD a 10', { shardKey }));
          // Long enough for that write to commit, unless the shard is locked.
          for (let count = 0; count < 10; count++) await node.query('ADD b 1');
          await one.query(`SET a ${Number(rows[0]?.[0]) + 1}`);
        },
        { shardKey },
      ),
    );
    await world.settle(Promise.all(rivals));
    expect(await stored()).toEqual([0, 0, 21]);
  });
});
