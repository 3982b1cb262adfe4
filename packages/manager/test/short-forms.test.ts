// Whole nodes in virtual time: `a` has the data, `b` and `c` are gateways.
import { World } from '@cluster/sim';
import { KvDatabase } from '@cluster/transactions/testing';
import { beforeEach, describe, expect, it } from 'vitest';
import type { PortableManager } from '../src/manager.ts';
import { simulatedManager } from '../src/simulated.ts';
import type { NodeInfo } from '../src/base/types.ts';

let world: World;
let a: PortableManager, b: PortableManager, c: PortableManager;
let warnings: string[];

beforeEach(async () => {
  world = new World({ seed: 3 });
  warnings = [];
  const managers: PortableManager[] = [];
  for (const name of ['a', 'b', 'c'])
    world.spawn(name, (ports) => {
      const log = (level: string, message: string, fields?: object): void => {
        if (level === 'warn') warnings.push(`${message} ${JSON.stringify(fields)}`);
      };
      const join = name === 'a' ? [] : [`${world.addressOf('a')}:7946`];
      const config = { voters: name === 'a' ? ['a'] : [], join };
      const manager = simulatedManager({ ...ports, logger: { log } }, { config, database: new KvDatabase() });
      managers.push(manager);
      void manager.start();
      return {};
    });
  await world.pass(2000);
  [a, b, c] = managers as [PortableManager, PortableManager, PortableManager];
  await world.settle(a.query('ADD x 7'));
  warnings.length = 0;
});

it('routeQuery takes a priority in place of its options', async () => {
  expect((await b.routeQuery('ADD x 1', 'High')).nodeId).toBe('a');
  await expect(b.routeQuery('GET x', 'Urgent' as never)).rejects.toMatchObject({
    code: 'MANAGER_ARGUMENT_INVALID',
  });
});

describe('a Query with an id and a priority', () => {
  const query = { kind: 'Query', id: 'q-1', sql: 'GET x', priority: 'High' } as const;

  it('gets a result with that id, also in a broadcast', async () => {
    expect(await world.settle(b.sendMessage('a', query))).toMatchObject({ id: 'q-1', rows: [[7]] });
    const { results } = await world.settle(b.broadcastMessage(query));
    expect(results[0]).toMatchObject({ nodeId: 'a', answer: { id: 'q-1', rows: [[7]] } });
    expect(await world.settle(b.sendMessage('a', { kind: 'Query', sql: 'GET x' }))).not.toHaveProperty('id');
  });

  it('can be proxied by a handler that uses its own id', async () => {
    c.onMessage('Query', ({ sql }) => c.sendMessage('a', { kind: 'Query', id: 'inner', sql }));
    expect(await world.settle(b.sendMessage('c', query))).toMatchObject({ id: 'q-1', rows: [[7]] });
  });

  it.each([{ id: 7 }, { id: '' }, { priority: 'Urgent' }])('is rejected with %o', async (wrong) => {
    await expect(b.sendMessage('a', { ...query, ...wrong } as never)).rejects.toMatchObject({
      code: 'MANAGER_MESSAGE_INVALID',
    });
  });
});

it('healthCheck has healthy and metrics, also after the stop', async () => {
  await world.pass(1000);
  expect(await a.healthCheck()).toMatchObject({ healthy: true, metrics: { topology: { members_alive: 3 } } });
  world.crash('c');
  await world.pass(10_000);
  expect(await a.healthCheck()).toMatchObject({ healthy: false, ready: true, status: 'degraded' });
  await world.settle(a.stop());
  expect(await a.healthCheck()).toMatchObject({
    healthy: false,
    ready: false,
    metrics: { failover: { is_leader: 0 } },
  });
});

describe('handlers by topic', () => {
  const send = (topic: string) => world.settle(a.sendMessage('b', { kind: 'Custom', topic }));
  const reply = (topic: string) => () => ({ kind: 'Custom', topic }) as const;

  it('get their own messages, and the handler of the kind gets the rest', async () => {
    const remove = b.onMessage('Custom', reply('by cache'), { topic: 'cache' });
    b.onMessage('Custom', reply('by chat'), { topic: 'chat' });
    await expect(send('other')).rejects.toMatchObject({
      remoteCode: 'MANAGER_NO_HANDLER',
      message: expect.stringContaining('topic "other"'),
    });
    b.onMessage('Custom', reply('by all'));
    expect([await send('cache'), await send('chat'), await send('Custom')]).toMatchObject([
      { topic: 'by cache' },
      { topic: 'by chat' },
      { topic: 'by all' },
    ]);
    remove();
    expect(await send('cache')).toMatchObject({ topic: 'by all' });
    expect(warnings).toEqual([]);
  });

  it.each([{}, { topic: 'cache' }])('replace each other with a warning: %o', async (options) => {
    const removeFirst = b.onMessage('Custom', reply('first'), options);
    b.onMessage('Custom', reply('second'), options);
    removeFirst();
    expect(await send('cache')).toMatchObject({ topic: 'second' });
    expect(warnings).toEqual([expect.stringContaining(JSON.stringify({ kind: 'Custom', ...options }))]);
  });

  it('exist only for Custom messages', () => {
    expect(() => b.onMessage('Query', () => undefined, { topic: 'x' })).toThrow('only to Custom');
    expect(() => b.onMessage('Custom', () => undefined, { topic: '' })).toThrow('1 to 256');
  });
});

describe('at a gateway', () => {
  const voters = async (): Promise<readonly string[]> =>
    (await world.settle(a.status())).nodes.filter(({ votes }) => votes).map(({ id }) => id);

  it('addNode and removeNode change the voters', async () => {
    await world.settle(b.addNode(b.getClusterMembers().find(({ id }) => id === 'c') as NodeInfo));
    expect(await voters()).toEqual(['a', 'c']);
    expect((await world.settle(c.read('GET x'))).rows).toEqual([[7]]);
    await world.settle(b.removeNode('c'));
    expect(await voters()).toEqual(['a']);
    await world.settle(b.addNode({ id: 'b' }));
    expect(await voters()).toEqual(['a', 'b']);
  });

  it("the voter's error is passed on", async () => {
    await expect(world.settle(b.removeNode('a'))).rejects.toMatchObject({ code: 'RAFT_CHANGE_INVALID' });
  });

  it('the call times out while the only voter is paused', async () => {
    world.pause('a');
    await expect(world.settle(b.addNode({ id: 'c' }, { timeoutMs: 500 }))).rejects.toMatchObject({
      code: 'MANAGER_CHANGE_UNFINISHED',
    });
  });
});

describe.each(['a voter', 'a gateway'])('removeNode at %s', (where) => {
  const at = (): PortableManager => (where === 'a voter' ? a : b);

  it('reports an unknown name: as an error with mustExist, and otherwise in the log', async () => {
    await expect(world.settle(at().removeNode('cc', { mustExist: true }))).rejects.toMatchObject({
      code: 'MANAGER_NODE_UNKNOWN',
      message: 'Unknown node cc: the cluster has a, b, c.',
    });
    await world.settle(at().removeNode('cc'));
    expect(warnings).toEqual(['removeNode: unknown node {"node":"cc"}']);
  });

  it('can be repeated after the node is forgotten', async () => {
    world.crash('c');
    await world.pass(20_000);
    for (let i = 0; i < 2; i++) await world.settle(at().removeNode('c', { mustExist: true }));
    expect(
      at()
        .getClusterMembers()
        .map(({ id }) => id)
        .toSorted(),
    ).toEqual(['a', 'b']);
  });
});
