/** Every public method of the manager works at a voter, a learner, a spare and a gateway. */
import type { ClusterError } from '@cluster/core';
import { Transactions } from '@cluster/transactions';
import { encodeMessage } from '@cluster/raft/internal';
import { decode, encode, rejection } from '@cluster/sim/testing';
import { beforeAll, describe, expect, it } from 'vitest';
import { LeaseAccess } from '../../src/replication/coordination/lease-access.ts';
import { PortableManager } from '../../src/manager.ts';
import { ClusterMetadata } from '../../src/network/membership/cluster-metadata.ts';
import { ClusterNetworkManager } from '../../src/node.ts';
import { Leadership } from '../../src/replication/leadership/leadership.ts';
import { SessionAccess } from '../../src/data/sessions/session-access.ts';
import { samplePlan } from '../recovery/shard-recovery/sample-plan.ts';
import type { Manager, SimulatedCluster } from '../simulated-cluster.ts';
import { addToBoth, clusterWithEveryRole, leaderOf, roles, serveCounters, voters } from './every-role.ts';

type Role = keyof typeof roles;
interface Call {
  readonly manager: Manager;
  readonly role: Role;
  /** The name of the node, and a key that only this node and this method use. */
  readonly id: string;
  readonly key: string;
}
type Check = (call: Call) => unknown;

let cluster: SimulatedCluster;
const shard = { group: 3 };
const everyone = [...voters, 'gateway', 'learner', 'spare'].toSorted();
const ids = (nodes: readonly { readonly id: string }[]): string[] => nodes.map(({ id }) => id).toSorted();
const hasReplica = (role: Role): boolean => role === 'voter' || role === 'learner';
const replicas = [...voters, 'learner'];
const ping = { kind: 'Custom', topic: 'echo', body: encode('ping') } as const;
const next = async <T>(items: AsyncIterableIterator<T>): Promise<T> => {
  const item = await items.next();
  await items.return?.();
  return item.value as T;
};
const errorOf = async (call: Promise<unknown>): Promise<ClusterError> =>
  (await rejection(call)) as ClusterError;
const codeOf = async (call: Promise<unknown>): Promise<string> => (await errorOf(call)).code;

const readdLearner: Check = async ({ manager }) => {
  const isMember = (): boolean => cluster.at('learner').leadership.status().role === 'learner';
  await manager.removeNode('learner');
  while (isMember()) await cluster.world.wait(50);
  await manager.addNode({ id: 'learner' }, { voter: false });
  while (!isMember()) await cluster.world.wait(50);
  await cluster.world.wait(2000);
};

const subscribes =
  (subscribe: (manager: Manager) => AsyncIterableIterator<{ readonly type: string }>): Check =>
  async ({ manager, key }) => {
    const events = subscribe(manager);
    cluster.at('n1').metadata.set(key, 'changed');
    for await (const event of events) if (event.type === 'MetadataChanged') return;
    throw new Error('The stream ended.');
  };

const revokes: Check = async ({ manager, key }) => {
  await manager.revoke(`client/${key}`);
  expect(manager.revoked()).toContain(`client/${key}`);
  await manager.readmit(`client/${key}`);
  expect(manager.revoked()).not.toContain(`client/${key}`);
};

/** The shards of this cluster are listed. `shard-recovery.system.test.ts` covers counted shards. */
const refusesRecovery: Check = async ({ manager }) => {
  const refusal = { code: 'MANAGER_RECOVERY_REFUSED', message: expect.stringContaining('count, open') };
  expect(await errorOf(manager.planShardRecovery(shard.group))).toMatchObject(refusal);
  expect(await errorOf(manager.recoverShard(samplePlan))).toMatchObject(refusal);
  expect(await errorOf(manager.retryShard(shard.group))).toMatchObject(refusal);
};

const echoes: Check = async ({ manager, id }) => {
  const off = [manager, cluster.at('n1')].map((one) =>
    one.onMessage('Custom', () => ping, { topic: 'echo' }),
  );
  expect(await manager.sendMessage('n1', ping)).toEqual(ping);
  expect(await cluster.at('n1').sendMessage(id, ping)).toEqual(ping);
  expect((await manager.broadcastMessage(ping)).delivered).toEqual(['n1']);
  for (const remove of off) remove();
};

const locks: Check = async ({ manager, id, key }) => {
  const lock = await manager.locks.acquire(key);
  expect(await manager.locks.holder(key)).toMatchObject({ nodeId: id });
  expect(await next(manager.locks.watch(key))).toMatchObject({ nodeId: id });
  expect(await cluster.at('n1').locks.tryAcquire(key)).toBeNull();
  await lock.release();
  await (await manager.locks.tryAcquire(key))!.release();
};

const gossips: Check = async ({ manager, id, key }) => {
  manager.metadata.set(key, 'value');
  while (cluster.at('n1').metadata.get(key, id) !== 'value') await cluster.world.wait(100);
  expect([
    manager.metadata.get(key),
    manager.metadata.entries().get(key),
    manager.metadata.delete(key),
  ]).toEqual(['value', 'value', true]);
};

/** The local Raft state is the one thing that needs a local replica. */
const ownLeadership: Check = ({ manager: { leadership }, role }) => {
  const leader = leaderOf(cluster, 0);
  expect(leadership.leaderId).toBe(hasReplica(role) ? leader : null);
  expect(leadership.isLeader).toBe(role === 'voter' && leader === roles.voter);
  expect(leadership.status().voters).toEqual(hasReplica(role) ? voters : []);
};

/** The test starts the node again afterwards. */
const stops =
  (end: (manager: Manager) => Promise<void>): Check =>
  async ({ manager }) => {
    await end(manager);
    expect(manager.state).toBe('stopped');
  };

const table: Readonly<Record<string, Check>> = {
  nodeId: ({ manager, id }) => expect(manager.nodeId).toBe(id),
  state: ({ manager }) => expect(manager.state).toBe('running.member'),
  gossipAddress: ({ manager }) => expect(manager.gossipAddress.port).toBe(7946),
  transportAddress: ({ manager }) => expect(manager.transportAddress.port).toBe(7947),
  clients: ({ manager }) => expect(manager.clients).toBeUndefined(),
  quorum: ({ manager }) => expect(manager.quorum).toBeNull(),
  inspectUrl: ({ manager }) => expect(manager.inspectUrl).toBeNull(),
  // A simulated node records no trace of its own.
  dumpTrace: async ({ manager }) => expect(await codeOf(manager.dumpTrace())).toBe('MANAGER_CONFIG_INVALID'),
  start: async ({ manager }) => expect(await codeOf(manager.start())).toBe('MANAGER_ALREADY_STARTED'),
  joinCluster: async ({ manager }) => expect(await manager.joinCluster(cluster.seeds('n1'))).toBe(1),
  getClusterMembers: ({ manager }) => expect(ids(manager.getClusterMembers())).toEqual(everyone),
  getAliveMembers: ({ manager }) => expect(ids(manager.getAliveMembers())).toEqual(everyone),
  events: subscribes((manager) => manager.events()),
  onEvent: ({ manager, key }) =>
    new Promise<void>((resolve) => {
      manager.onEvent(({ type }) => type === 'MetadataChanged' && resolve());
      cluster.at('n1').metadata.set(key, 'changed');
    }),
  routeQuery: async ({ manager }) => {
    for (const group of [0, 3]) {
      using read = await manager.routeQuery('GET a', { group });
      using first = await manager.routeQuery('SET a 1', { group });
      expect(replicas).toEqual(expect.arrayContaining([read.nodeId, first.nodeId]));
      await cluster.world.wait(100);
      using write = await manager.routeQuery('SET a 1', { group });
      expect(write.nodeId).toBe(leaderOf(cluster, group));
    }
  },
  explainRoute: async ({ manager }) =>
    expect(await manager.explainRoute('GET a', shard)).toMatch(/^(n\d|learner):/),
  setRoutingStrategy: ({ manager }) => manager.setRoutingStrategy('adaptive'),
  query: async ({ manager, key }) => {
    await manager.query(`ADD ${key} 2`);
    for (const consistency of ['read-your-writes', 'linearizable'] as const)
      expect((await manager.query(`GET ${key}`, { consistency })).rows).toEqual([[2]]);
  },
  shards: async ({ manager }) => expect(await manager.shards()).toEqual([{ group: 3, name: 'stock' }]),
  shardOf: async ({ manager }) => {
    expect(await manager.shardOf({ name: 'stock' })).toEqual({ group: 3, name: 'stock' });
    expect(await codeOf(manager.shardOf({ group: 9 }))).toBe('MANAGER_SHARD_UNKNOWN');
  },
  forShard: async ({ manager, key }) => {
    await manager.forShard('stock').query(`ADD ${key} 2`);
    expect((await manager.read(`GET ${key}`, shard)).rows).toEqual([[2]]);
  },
  forClient: async ({ manager, key }) =>
    expect((await manager.forClient('app', () => manager.query(`ADD ${key} 2`))).rows).toEqual([[2]]),
  propose: async ({ manager, key }) => {
    for (const group of [0, 3]) {
      const { result } = await manager.propose(encode(`ADD ${key} 2`), { group });
      expect(manager.database?.decodeResult(result).rows).toEqual([[2]]);
    }
    expect((await manager.query(`GET ${key}`)).rows).toEqual([[2]]);
  },
  openSession: async ({ manager, key }) => {
    for (const group of [0, 3]) {
      const session = { clientId: await manager.openSession({ group }), sequence: 1 };
      for (let attempt = 0; attempt < 2; attempt++)
        await manager.propose(encode(`ADD ${key} 2`), { group, session });
      expect((await manager.read(`GET ${key}`, { group })).rows).toEqual([[2]]);
      const foreign = cluster.at('n1').propose(encode(`ADD ${key} 2`), { group, session });
      expect(await codeOf(foreign)).toBe('MANAGER_SESSION_FORBIDDEN');
    }
  },
  raftChannel: async ({ manager }) => {
    const to = manager.nodeId === 'n1' ? 'n2' : 'n1';
    const sent = encodeMessage({ groupId: 7, message: { type: 'timeoutNow', term: 1 } });
    const received: unknown[] = [];
    const channel = cluster.at(to).raftChannel(7);
    channel.onMessage((from, bytes) => void received.push([from, [...bytes]]));
    manager.raftChannel(7).send(to, sent);
    await cluster.world.wait(1000);
    expect(received).toEqual([[manager.nodeId, [...sent]]]);
  },
  barrier: async ({ manager, key, role }) => {
    for (const group of [0, 3]) {
      const { index } = await cluster.at('n1').propose(encode(`ADD ${key} 1`), { group });
      const outcome = await manager.barrier({ group }).then(
        (applied) => applied >= index,
        ({ code }: ClusterError) => code,
      );
      expect(outcome).toBe(hasReplica(role) ? true : 'MANAGER_NOT_VOTER');
    }
  },
  read: async ({ manager, key, role }) => {
    const local = manager.read(`GET ${key}`, { local: true }).then(
      () => 'read',
      ({ code }: ClusterError) => code,
    );
    expect(await local).toBe(hasReplica(role) ? 'read' : 'MANAGER_NOT_VOTER');
    await addToBoth(cluster.at('n1'), key);
    for (const group of [0, 3])
      for (const consistency of ['linearizable', 'lease'] as const)
        expect((await manager.read(`GET ${key}`, { group, consistency })).rows).toEqual([[1]]);
    await cluster.world.wait(500);
    expect((await manager.read(`GET ${key}`, { ...shard, consistency: 'stale' })).rows).toEqual([[1]]);
  },
  rows: async ({ manager, key }) => {
    await cluster.at('n1').query(`SET ${key} 7`);
    expect(await next(manager.rows(`GET ${key}`))).toEqual([7]);
  },
  // A replica refuses both, since this database reports no row changes. `data/watch` covers one that does.
  watch: async ({ manager }) =>
    expect(await codeOf(manager.watch(shard).next())).toBe('MANAGER_WATCH_UNSUPPORTED'),
  enableWatch: async ({ manager }) =>
    expect(await codeOf(manager.enableWatch({ tables: ['kv'] }))).toBe('MANAGER_WATCH_UNSUPPORTED'),
  logEntries: async ({ manager, key }) => {
    for (const group of [0, 3]) {
      const { index } = await cluster.at('n1').propose(encode(`SET ${key} 1`), { group });
      expect(decode((await next(manager.logEntries({ group, fromIndex: index }))).command)).toBe(
        `SET ${key} 1`,
      );
    }
  },
  onMessage: echoes,
  sendMessage: echoes,
  broadcastMessage: echoes,
  sqlStreams: async ({ manager }) => {
    cluster.at('n1').sqlStreams.serve(async (request) => request);
    expect(decode(await manager.sqlStreams.forward('n1', encode('step'), 1000))).toBe('step');
  },
  healthCheck: async ({ manager }) =>
    expect(await manager.healthCheck()).toMatchObject({ ready: true, reasons: [] }),
  status: async ({ manager }) => {
    const { leaderId, nodes } = await manager.status();
    expect([leaderId, ids(nodes.filter(({ votes }) => votes))]).toEqual([leaderOf(cluster, 0), voters]);
  },
  survives: ({ manager }) => expect(manager.survives()).toEqual(cluster.at('n1').survives()),
  paths: async ({ manager }) =>
    expect(await manager.paths()).toMatchObject({ nodes: everyone, missing: [], silent: [] }),
  measureBandwidth: async ({ manager }) => expect(await manager.measureBandwidth('n1')).toBeGreaterThan(0),
  getAllMetrics: ({ manager }) => expect(manager.getAllMetrics().communication['peers_connected']).toBe(5),
  prometheus: ({ manager }) => expect(manager.prometheus()).toContain('# TYPE cluster_'),
  backup: async ({ manager, key }) => {
    await cluster.at('n1').propose(encode(`SET ${key} 1`), shard);
    await manager.backup(key);
    expect(decode(cluster.backups.get(key)!)).toContain(key);
  },
  revoke: revokes,
  readmit: revokes,
  revoked: revokes,
  addNode: readdLearner,
  removeNode: readdLearner,
  cancelDrain: async ({ manager }) => {
    await manager.cancelDrain('learner');
    expect(await codeOf(manager.cancelDrain('gateway'))).toBe('MANAGER_NODE_UNKNOWN');
  },
  planShardRecovery: refusesRecovery,
  recoverShard: refusesRecovery,
  retryShard: refusesRecovery,
  ready: ({ manager }) => manager.ready({ timeoutMs: 20_000 }),

  'sessions.serve': async ({ manager, key }) =>
    expect(decode(await manager.sessions.call(key, encode('')))).toBe('1'),
  'sessions.call': async ({ manager, key }) => {
    await cluster.at('n1').sessions.call(key, encode(''));
    expect(decode(await manager.sessions.call(key, encode('')))).toBe('2');
  },
  'sessions.end': async ({ manager, key }) => {
    await manager.sessions.call(key, encode(''));
    await manager.sessions.end(key);
    expect(await manager.sessions.get(key)).toBeNull();
  },
  'sessions.get': async ({ manager, key }) => {
    await manager.sessions.call(key, encode(''));
    expect(await manager.sessions.get(key)).toMatchObject({ sessionId: key });
  },
  'sessions.list': async ({ manager, key }) => {
    await manager.sessions.call(key, encode(''));
    expect(await manager.sessions.list()).toContainEqual(expect.objectContaining({ sessionId: key }));
  },
  'sessions.migrate': async ({ manager, id, key }) => {
    await manager.sessions.call(key, encode(''));
    expect(await manager.sessions.migrate(key, id)).toMatchObject({ ownerId: id });
    expect(decode(await cluster.at('n1').sessions.call(key, encode('')))).toBe('2');
  },
  'sessions.listen': async ({ manager, key }) => {
    await manager.sessions.call(key, encode(''));
    const event = next(manager.sessions.listen(key));
    await cluster.world.wait(500);
    await cluster.at('n1').sessions.call(key, encode('publish'));
    expect(await event).toMatchObject({ type: 'Emitted', body: encode('publish') });
  },
  'locks.acquire': locks,
  'locks.tryAcquire': locks,
  'locks.holder': locks,
  'locks.watch': locks,
  'locks.once': async ({ manager, key }) => {
    expect(await manager.locks.once(key, 1, () => 'done')).toEqual({ ran: true, value: 'done' });
    expect(await cluster.at('n1').locks.once(key, 1, () => 'again')).toEqual({ ran: false });
  },
  'locks.singleton': async ({ manager, key }) => {
    const stop = new AbortController();
    await manager.locks.singleton(key, () => stop.abort('ran'), { signal: stop.signal });
    expect(stop.signal.reason).toBe('ran');
  },
  'transactions.run': async ({ manager, key }) => {
    await addToBoth(manager, key);
    expect([
      (await manager.query(`GET ${key}`)).rows,
      (await manager.read(`GET ${key}`, shard)).rows,
    ]).toEqual([[[1]], [[1]]]);
  },
  'transactions.begin': async ({ manager, key }) => {
    const transaction = await manager.transactions.begin();
    await transaction.query(`ADD ${key} 3`, { participant: 'stock' });
    await transaction.commit();
    expect((await manager.read(`GET ${key}`, shard)).rows).toEqual([[3]]);
  },
  'transactions.inDoubt': async ({ manager }) => {
    await cluster.world.wait(500);
    expect(await manager.transactions.inDoubt()).toEqual([]);
  },
  'transactions.force': async ({ manager: { transactions }, id }) => {
    const lost = `1.${id}.lost.1`;
    await expect(transactions.force(lost, 'aborted', { reason: 'test' })).resolves.toBeUndefined();
  },
  'leadership.status': ownLeadership,
  'leadership.leaderId': ownLeadership,
  'leadership.isLeader': ownLeadership,
  'leadership.waitForLeader': async ({ manager }) =>
    expect(await manager.leadership.waitForLeader()).toBe(leaderOf(cluster, 0)),
  'leadership.events': async ({ manager }) => {
    const events = manager.leadership.events({ signal: AbortSignal.abort() });
    expect(await events.next()).toMatchObject({ done: true });
  },
  'metadata.set': gossips,
  'metadata.get': gossips,
  'metadata.entries': gossips,
  'metadata.delete': gossips,

  rollingRestart: async ({ manager }) => {
    const restart = (): Promise<void> => Promise.reject(new Error('the supervisor was called'));
    expect((await errorOf(manager.rollingRestart({ restart, timeoutMs: 30_000 }))).message).toContain(
      'the supervisor was called',
    );
    await manager.rollingRestart({ abandon: true });
  },
  leave: stops(async (manager) => {
    await manager.leave();
    await manager.stop();
  }),
  stop: stops((manager) => manager.stop()),
  'Symbol(Symbol.asyncDispose)': stops((manager) => manager[Symbol.asyncDispose]()),
};

/** Marked `@internal` or `protected`. */
const internal = new Set(['constructor', 'assertOpen', 'leadership.publish', 'leadership.close']);
const classes = {
  '': PortableManager,
  'sessions.': SessionAccess,
  'locks.': LeaseAccess,
  'transactions.': Transactions,
  'leadership.': Leadership,
  'metadata.': ClusterMetadata,
};

beforeAll(async () => void (cluster = await clusterWithEveryRole()));

it('covers every public method and property', () => {
  const members = Object.entries(classes).flatMap(([prefix, { prototype }]) =>
    Reflect.ownKeys(prototype)
      .filter((name) => name !== 'constructor')
      .map((name) => prefix + (name === Symbol.asyncDispose ? 'Symbol(Symbol.asyncDispose)' : String(name))),
  );
  expect(Object.keys(table).toSorted()).toEqual(members.filter((name) => !internal.has(name)).toSorted());
  // `real-nodes.system.test.ts` calls these.
  expect(Reflect.ownKeys(ClusterNetworkManager.prototype)).toEqual([
    'constructor',
    'holdReadiness',
    'adminAddress',
    'rotate',
  ]);
  // A new field may hold further methods.
  const fields = Object.keys(classes).flatMap((prefix) => prefix.slice(0, -1) || []);
  expect(Object.keys(cluster.at('n1')).toSorted()).toEqual([...fields, 'database'].toSorted());
});

/** Methods that share a check are called together. */
const checks = [...new Set(Object.values(table))].map((check) => ({
  check,
  names: Object.keys(table)
    .filter((name) => table[name] === check)
    .join(', '),
}));

describe.each(checks)('$names', ({ check, names }) => {
  it.each(Object.entries(roles))('at a %s', async (role, id) => {
    const key = `${id}-${names.replace(/\W+/g, '')}`.slice(0, 40);
    const call = { manager: cluster.at(id), role: role as Role, id, key };
    await expect(
      cluster.world.settle(
        (async () => {
          await check(call);
        })(),
      ),
    ).resolves.toBeUndefined();
    if (call.manager.state !== 'stopped') return;
    await cluster.start(id);
    serveCounters(cluster.at(id));
    await cluster.until(`${id} is ready`, async () => (await cluster.at(id).healthCheck()).ready);
  });
});
