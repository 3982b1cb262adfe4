// Real sockets, on loopback.
import { encode, rejection } from '@cluster/sim/testing';
import { KvDatabase } from '@cluster/transactions/testing';
import { describe, expect, it } from 'vitest';
import { ClusterNetworkManager } from '../../../src/node.ts';
import { startCluster, startNode } from '../../test-cluster.ts';

const shard = (group: number, name: string, database = new KvDatabase()) => ({ group, name, database });

describe('a node with several replicated databases', () => {
  it('accepts commands and reads for each of them', async () => {
    const [main, orders, stock] = [new KvDatabase(), new KvDatabase(), new KvDatabase()];
    const shards = [shard(3, 'orders', orders), shard(4, 'stock', stock)];
    const manager = await startNode({ database: main, shards });
    await manager.propose(encode('SET a 1'));
    await manager.propose(encode('SET a 3'), { group: 3 });
    const session = { clientId: await manager.openSession({ group: 4 }), sequence: 1 };
    await manager.propose(encode('ADD a 4'), { group: 4, session });
    await manager.propose(encode('ADD a 4'), { group: 4, session });
    const read = async (group: number) => (await manager.read('GET a', { group })).rows[0]?.[0];
    expect([await read(0), await read(3), await read(4)]).toEqual([1, 3, 4]);
    expect(await rejection(manager.propose(encode('SET a 1'), { group: 9 }))).toMatchObject({
      code: 'MANAGER_NOT_VOTER',
    });
  });

  it('gives a client the database that an access rule allows', async () => {
    const [main, orders] = [new KvDatabase(), new KvDatabase()];
    const cluster = await startCluster();
    await cluster.startNode('n', {
      database: main,
      shards: [shard(3, 'orders', orders)],
      clients: { shop: { databases: ['orders'] }, '*': { databases: ['main'] } },
    });
    const shop = await cluster.connect('shop');
    const other = await cluster.connect('other');
    await other.query('SET a 1');
    expect((await shop.query('ADD a 4')).rows).toEqual([[4]]);
    expect((await shop.query('GET a')).rows).toEqual([[4]]);
    expect((await other.query('GET a')).rows).toEqual([[1]]);
    const rows: unknown[] = [];
    for await (const row of shop.rows('GET a')) rows.push(row);
    expect(rows).toEqual([[4]]);
  });

  it('runs transactions across all of them, and releases its locks afterwards', async () => {
    const [main, orders, stock] = [new KvDatabase(), new KvDatabase(), new KvDatabase()];
    const shards = [shard(3, 'orders', orders), shard(4, 'stock', stock)];
    const manager = await startNode({ database: main, shards });
    const move = () =>
      manager.transactions.run(async (transaction) => {
        await transaction.query('ADD log 1');
        await transaction.query('ADD apples -2', [], { participant: 'stock' });
        const { rows } = await transaction.query('ADD apples 2', [], { participant: 'orders' });
        return rows[0]?.[0];
      });
    expect([await move(), await move()]).toEqual([2, 4]);
    const read = async (group: number, sql: string) => (await manager.read(sql, { group })).rows[0]?.[0];
    expect([await read(0, 'GET log'), await read(3, 'GET apples'), await read(4, 'GET apples')]).toEqual([
      2, 4, -4,
    ]);
    await manager.query('ADD log 1');
    expect(await manager.transactions.inDoubt()).toEqual([]);
    expect(manager.getAllMetrics().failover).toMatchObject({
      transactions_in_doubt: 0,
      transaction_recoveries: 0,
    });
  });

  it.each([
    ['a group of the manager’s own', [shard(2, 'orders')]],
    ['a group twice', [shard(3, 'orders'), shard(3, 'stock')]],
    ['a name twice', [shard(3, 'orders'), shard(4, 'orders')]],
    ['the name of the main database', [shard(3, 'main')]],
    ['a name that is none', [shard(3, 'or/ders')]],
    ['no database', [{ group: 3, name: 'orders', database: {} as KvDatabase }]],
  ])('refuses %s before it opens anything', async (_what, shards) => {
    expect(await rejection(ClusterNetworkManager.create({ shards }))).toMatchObject({
      code: 'MANAGER_CONFIG_INVALID',
    });
  });

  it('refuses one database for two Raft groups, and a participant that lacks its methods', async () => {
    const database = new KvDatabase();
    const invalid = { code: 'MANAGER_CONFIG_INVALID' };
    const twice = ClusterNetworkManager.create({ database, shards: [shard(3, 'orders', database)] });
    expect(await rejection(twice)).toMatchObject(invalid);
    const participants = { billing: { work: () => undefined } as never };
    expect(await rejection(ClusterNetworkManager.create({ participants }))).toMatchObject(invalid);
  });
});
