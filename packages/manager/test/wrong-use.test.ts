/**
 * Calls that come too early, too late, or with wrong arguments. Each is refused with a typed error, changes nothing and leaves nothing
 * behind. Every public method has to be in these lists.
 */
import { getEventListeners } from 'node:events';
import { ClusterError } from '@cluster/core';
import { encode, ManualClock } from '@cluster/sim/testing';
import { describe, expect, test } from 'vitest';
import { ClusterClient, ClusterNetworkManager } from '../src/node.ts';
import { FakeMessenger } from './fakes.ts';
import { ManagerCluster } from './manager-cluster.ts';
import { samplePlan } from './recovery/shard-recovery/sample-plan.ts';

type Call<T> = (target: T, options: { readonly signal: AbortSignal }) => unknown;
/** A call, and one with a wrong argument, if it takes any. */
type Uses<T> = Readonly<Record<string, readonly [right: Call<T>, wrong?: Call<T>]>>;

const wrong = 7 as never;
const hello = { kind: 'Custom', topic: 'hello' } as const;
const nothing = async (): Promise<void> => undefined;

/** Only a running manager takes these calls. */
const needsRunning: Uses<ClusterNetworkManager> = {
  gossipAddress: [(m) => m.gossipAddress],
  transportAddress: [(m) => m.transportAddress],
  quorum: [(m) => m.quorum],
  joinCluster: [(m, options) => m.joinCluster('127.0.0.1:1', options), (m) => m.joinCluster('nowhere')],
  getClusterMembers: [(m) => m.getClusterMembers()],
  getAliveMembers: [(m) => m.getAliveMembers()],
  survives: [(m) => m.survives()],
  ready: [(m, options) => m.ready(options), (m) => m.ready({ survives: -1 })],
  routeQuery: [(m, options) => m.routeQuery('SELECT 1', options), (m) => m.routeQuery(wrong)],
  explainRoute: [(m, options) => m.explainRoute('SELECT 1', options), (m) => m.explainRoute(wrong)],
  query: [(m, options) => m.query('SELECT 1', options), (m) => m.query(wrong)],
  read: [(m, options) => m.read('SELECT 1', options), (m) => m.read(wrong)],
  rows: [(m, options) => m.rows('SELECT 1', options).next(), (m) => m.rows(wrong).next()],
  propose: [(m, options) => m.propose(encode('x'), options), (m) => m.propose(wrong)],
  raftChannel: [(m) => m.raftChannel(7), (m) => m.raftChannel(-1)],
  openSession: [(m, options) => m.openSession(options), (m) => m.openSession(wrong)],
  barrier: [(m, options) => m.barrier(options), (m) => m.barrier({ group: -1 })],
  logEntries: [(m, options) => m.logEntries(options), (m) => m.logEntries({ fromIndex: 0 })],
  watch: [(m, options) => m.watch(options), (m) => m.watch({ from: '' })],
  enableWatch: [(m, options) => m.enableWatch({ tables: [], ...options }), (m) => m.enableWatch(wrong)],
  sendMessage: [(m, options) => m.sendMessage('n2', hello, options), (m) => m.sendMessage('n2', wrong)],
  broadcastMessage: [(m, options) => m.broadcastMessage(hello, options), (m) => m.broadcastMessage(wrong)],
  setRoutingStrategy: [(m) => m.setRoutingStrategy('adaptive'), (m) => m.setRoutingStrategy(wrong)],
  shards: [(m, options) => m.shards(options), (m) => m.shards(wrong)],
  shardOf: [(m, options) => m.shardOf({ ...options }), (m) => m.shardOf({ shardKey: '' })],
  paths: [(m, options) => m.paths(options), (m) => m.paths(wrong)],
  measureBandwidth: [(m) => m.measureBandwidth('n2'), (m) => m.measureBandwidth(wrong)],
  backup: [(m, options) => m.backup('backup', options), (m) => m.backup(wrong)],
  addNode: [(m, options) => m.addNode({ id: 'n2' }, options), (m) => m.addNode(wrong)],
  removeNode: [(m, options) => m.removeNode('n2', options), (m) => m.removeNode(wrong)],
  cancelDrain: [(m, options) => m.cancelDrain('n2', options), (m) => m.cancelDrain(wrong)],
  planShardRecovery: [(m, options) => m.planShardRecovery(3, options), (m) => m.planShardRecovery(-1)],
  recoverShard: [(m, options) => m.recoverShard(samplePlan, options), (m) => m.recoverShard(wrong)],
  retryShard: [(m) => m.retryShard(3), (m) => m.retryShard(-1)],
  rotate: [(m) => m.rotate()],
  rollingRestart: [
    (m, options) => m.rollingRestart({ restart: nothing, ...options }),
    (m) => m.rollingRestart({ restart: wrong }),
  ],
  'sessions.serve': [
    (m) => m.sessions.serve(() => ({ handle: (request) => request })),
    (m) => m.sessions.serve(wrong),
  ],
  'sessions.call': [
    (m, options) => m.sessions.call('s', encode('x'), options),
    (m) => m.sessions.call('s', wrong),
  ],
  'sessions.end': [(m, options) => m.sessions.end('s', options), (m) => m.sessions.end(wrong)],
  'sessions.listen': [
    (m, options) => m.sessions.listen('s', options).next(),
    (m) => m.sessions.listen(wrong),
  ],
  'sessions.list': [(m, options) => m.sessions.list(options), (m) => m.sessions.list(wrong)],
  'sessions.get': [(m, options) => m.sessions.get('s', options), (m) => m.sessions.get(wrong)],
  'sessions.migrate': [
    (m, options) => m.sessions.migrate('s', 'n2', options),
    (m) => m.sessions.migrate('s', wrong),
  ],
  'locks.acquire': [(m, options) => m.locks.acquire('job', options), (m) => m.locks.acquire(wrong)],
  'locks.tryAcquire': [(m, options) => m.locks.tryAcquire('job', options), (m) => m.locks.tryAcquire(wrong)],
  'locks.holder': [(m) => m.locks.holder('job'), (m) => m.locks.holder(wrong)],
  'locks.watch': [(m, options) => m.locks.watch('job', options).next(), (m) => m.locks.watch(wrong)],
  'locks.singleton': [
    (m, options) => m.locks.singleton('job', nothing, options),
    (m) => m.locks.singleton('job', wrong),
  ],
  'locks.once': [
    (m, options) => m.locks.once('job', 1, nothing, options),
    (m) => m.locks.once('job', 1, wrong),
  ],
  'transactions.begin': [(m, options) => m.transactions.begin(options), (m) => m.transactions.begin(wrong)],
  'transactions.run': [
    (m, options) => m.transactions.run(nothing, options),
    (m) => m.transactions.run(wrong),
  ],
  'transactions.inDoubt': [(m) => m.transactions.inDoubt()],
  'transactions.force': [
    (m) => m.transactions.force('1700000000.n1.life0001.1', 'aborted', { reason: 'test' }),
    (m) => m.transactions.force(wrong, 'aborted', { reason: 'test' }),
  ],
  revoke: [(m, options) => m.revoke('client/web', options), (m) => m.revoke(wrong)],
  readmit: [(m, options) => m.readmit('client/web', options), (m) => m.readmit(wrong)],
  revoked: [(m) => m.revoked()],
  status: [(m, options) => m.status(options)],
  'leadership.waitForLeader': [
    (m, options) => m.leadership.waitForLeader(options),
    (m) => m.leadership.waitForLeader(wrong),
  ],
  'metadata.set': [(m) => m.metadata.set('key', 'value'), (m) => m.metadata.set('key', wrong)],
  'metadata.delete': [(m) => m.metadata.delete('key'), (m) => m.metadata.delete(wrong)],
  'metadata.get': [(m) => m.metadata.get('key'), (m) => m.metadata.get(wrong)],
  'metadata.entries': [(m) => m.metadata.entries(), (m) => m.metadata.entries(wrong)],
};

/** These work in every state. */
const always: Uses<ClusterNetworkManager> = {
  nodeId: [(m) => m.nodeId],
  state: [(m) => m.state],
  inspectUrl: [(m) => m.inspectUrl],
  adminAddress: [(m) => m.adminAddress],
  database: [(m) => m.database],
  clients: [(m) => m.clients],
  forClient: [(m) => m.forClient('web', nothing), (m) => m.forClient(wrong, nothing)],
  events: [(m) => m.events(), (m) => m.events(wrong)],
  onEvent: [(m) => m.onEvent(() => undefined), (m) => m.onEvent(wrong)],
  onMessage: [(m) => m.onMessage('Custom', () => undefined), (m) => m.onMessage('Custom', wrong)],
  healthCheck: [(m) => m.healthCheck()],
  holdReadiness: [(m) => m.holdReadiness('draining')(), (m) => m.holdReadiness(wrong)],
  getAllMetrics: [(m) => m.getAllMetrics()],
  prometheus: [(m) => m.prometheus()],
  dumpTrace: [(m) => m.dumpTrace('trace'), (m) => m.dumpTrace(wrong)],
  'leadership.status': [(m) => m.leadership.status()],
  'leadership.leaderId': [(m) => m.leadership.leaderId],
  'leadership.isLeader': [(m) => m.leadership.isLeader],
  'leadership.events': [(m) => m.leadership.events(), (m) => m.leadership.events(wrong)],
};

/** These change the state. See `manager.test.ts`, and the second test here. */
const changesState = ['start', 'leave', 'stop', String(Symbol.asyncDispose)];
const internal = ['sqlStreams', 'forShard', 'assertOpen', 'leadership.publish', 'leadership.close'];

/** The names of everything that a caller can use, those of its parts included. */
function namesOf(target: object): string[] {
  const names = new Set<string>();
  for (let at: object = target; at !== Object.prototype; at = Object.getPrototypeOf(at) as object)
    for (const name of Reflect.ownKeys(at)) {
      const value = Object.getOwnPropertyDescriptor(at, name)?.value as unknown;
      if (typeof value === 'object' && value !== null)
        for (const inner of namesOf(value)) names.add(`${String(name)}.${inner}`);
      else if (name !== 'constructor') names.add(String(name));
    }
  return [...names].sort();
}

/** How a call ends: with its error code, or successfully. */
async function endOf(call: () => unknown): Promise<string> {
  try {
    await call();
    return 'ends well';
  } catch (error) {
    return ClusterError.is(error) ? error.code : `no typed error: ${String(error)}`;
  }
}

const each = (names: readonly string[], end: string): Readonly<Record<string, string>> =>
  Object.fromEntries(names.map((name) => [name, end]));

/** How each call ends. */
async function endsOf<T>(
  uses: Uses<T>,
  target: T,
  options: { readonly signal: AbortSignal },
  which: 0 | 1 = 0,
): Promise<Record<string, string>> {
  const ends: Record<string, string> = {};
  for (const [name, use] of Object.entries(uses)) {
    const call = use[which];
    if (call !== undefined) ends[name] = await endOf(() => call(target, options));
  }
  return ends;
}

const withArguments = <T>(uses: Uses<T>): string[] =>
  Object.keys(uses).filter((name) => uses[name]?.[1] !== undefined);

test.each([
  [ClusterNetworkManager, 'ClusterNetworkManager.create('],
  [ClusterClient, 'ClusterClient.connect('],
])('`new` names the function to call instead: %#', (Class, call) => {
  for (const given of ['127.0.0.1:7946', { clusterName: 'shop' }, undefined])
    expect(() => new Class(given as never)).toThrow(
      expect.objectContaining({ code: 'MANAGER_ARGUMENT_INVALID', line: expect.stringContaining(call) }),
    );
});

describe('a manager', () => {
  type State = 'created' | 'starting' | 'running' | 'left' | 'stopped';

  async function inState(
    state: State,
  ): Promise<{ readonly cluster: ManagerCluster; readonly manager: ClusterNetworkManager }> {
    const cluster = new ManagerCluster();
    const opening = state === 'starting' ? new Promise<void>(() => undefined) : Promise.resolve();
    const manager = cluster.create('n1', {
      Manager: ClusterNetworkManager,
      opening,
    }) as ClusterNetworkManager;
    if (state === 'created') return { cluster, manager };
    const started = manager.start();
    if (state === 'starting') {
      started.catch(() => undefined);
      return { cluster, manager };
    }
    await started;
    if (state === 'left' || state === 'stopped') await cluster.ended(manager.leave());
    if (state === 'stopped') await cluster.ended(manager.stop());
    await cluster.clock.advance(10);
    return { cluster, manager };
  }

  test('has no method that is missing from these lists', async () => {
    const { manager } = await inState('created');
    const listed = [...Object.keys({ ...needsRunning, ...always }), ...changesState, ...internal];
    expect(namesOf(manager)).toEqual(listed.sort());
  });

  test.each<[State, string]>([
    ['created', 'MANAGER_NOT_RUNNING'],
    ['starting', 'MANAGER_NOT_RUNNING'],
    ['left', 'MANAGER_LEFT'],
    ['stopped', 'MANAGER_STOPPED'],
  ])(
    'that is %s refuses every call that needs a running manager, and reports that nothing changed',
    async (state, code) => {
      const { cluster, manager } = await inState(state);
      const { signal } = new AbortController();
      const now = (): unknown => ({
        state: manager.state,
        timers: cluster.clock.waiting.size,
        messages: cluster.sent.length,
        records: cluster.store.records.revision,
        listeners: getEventListeners(signal, 'abort').length,
      });
      const before = now();
      // `ready()` waits for a start in progress.
      const refused = { ...needsRunning };
      if (state === 'starting') delete refused['ready'];
      expect(await endsOf(refused, manager, { signal })).toEqual(each(Object.keys(refused), code));
      expect(now()).toEqual(before);
      expect(await endsOf(always, manager, { signal })).toEqual(each(Object.keys(always), 'ends well'));
      expect(state === 'stopped' ? cluster.clock.waiting.size : 0).toBe(0);
    },
  );

  test.each<State>(['created', 'running', 'stopped'])(
    'that is %s reports an invalid argument first',
    async (state) => {
      const { cluster, manager } = await inState(state);
      const before = [cluster.sent.length, cluster.store.records.revision];
      const uses = { ...needsRunning, ...always };
      expect(await endsOf(uses, manager, new AbortController(), 1)).toEqual(
        each(withArguments(uses), 'MANAGER_ARGUMENT_INVALID'),
      );
      expect([cluster.sent.length, cluster.store.records.revision]).toEqual(before);
      await cluster.ended(manager.stop());
    },
  );

  test('starts once, and may be stopped in any state and more than once', async () => {
    const ends: Record<string, string[]> = {};
    for (const state of ['created', 'starting', 'running', 'left', 'stopped'] as const) {
      const { cluster, manager } = await inState(state);
      const leave = state === 'running' ? 'left out' : await endOf(() => manager.leave());
      const start = state === 'created' ? 'left out' : await endOf(() => manager.start());
      // Components that are still opening are awaited, up to `stopTimeoutMs`.
      const stop = await endOf(() => cluster.ended(manager.stop()));
      ends[state] = [leave, start, stop, await endOf(() => manager[Symbol.asyncDispose]())];
    }
    expect(ends).toEqual({
      created: ['MANAGER_NOT_RUNNING', 'left out', 'ends well', 'ends well'],
      starting: ['MANAGER_NOT_RUNNING', 'MANAGER_ALREADY_STARTED', 'ends well', 'ends well'],
      running: ['left out', 'MANAGER_ALREADY_STARTED', 'ends well', 'ends well'],
      left: ['MANAGER_LEFT', 'MANAGER_LEFT', 'ends well', 'ends well'],
      stopped: ['MANAGER_STOPPED', 'MANAGER_STOPPED', 'ends well', 'ends well'],
    });
  });

  test('that stops ends the calls that wait for the control store, and leaves no timer behind', async () => {
    const cluster = new ManagerCluster();
    cluster.store.isUp = false;
    const manager = (await cluster.start('n1', { Manager: ClusterNetworkManager })) as ClusterNetworkManager;
    const waiting = [
      'sessions.call',
      'sessions.end',
      'sessions.list',
      'sessions.get',
      'sessions.migrate',
      'transactions.begin',
      'transactions.run',
      'rollingRestart',
    ];
    const { signal } = new AbortController();
    const ends = waiting.map((name) => endOf(() => needsRunning[name]?.[0](manager, { signal })));
    await cluster.clock.advance(300);
    await cluster.ended(manager.stop());
    const { value, tookMs } = await cluster.ended(Promise.all(ends));
    expect(value).toEqual(
      waiting.map((name) => (name === 'rollingRestart' ? 'MANAGER_RESTART_HALTED' : 'MANAGER_STOPPED')),
    );
    expect(tookMs).toBeLessThan(200);
    await cluster.clock.advance(10);
    expect([cluster.clock.waiting.size, getEventListeners(signal, 'abort').length]).toEqual([0, 0]);
  });
});

describe('a client', () => {
  const uses: Uses<ClusterClient> = {
    query: [(c, options) => c.query('SELECT 1', options), (c) => c.query(wrong)],
    rows: [(c, options) => c.rows('SELECT 1', options).next(), (c) => c.rows(wrong).next()],
    openSession: [(c, options) => c.openSession(options), (c) => c.openSession(wrong)],
    shards: [(c, options) => c.shards(options), (c) => c.shards(wrong)],
    shardOf: [(c, options) => c.shardOf({ ...options, group: 3 }), (c) => c.shardOf({ shardKey: '' })],
    paths: [(c, options) => c.paths(options), (c) => c.paths(wrong)],
    logEntries: [(c, options) => c.logEntries(options), (c) => c.logEntries(wrong)],
    watch: [(c, options) => c.watch(options), (c) => c.watch({ tables: [] })],
    enableWatch: [(c, options) => c.enableWatch({ tables: [], ...options }), (c) => c.enableWatch(wrong)],
    rotate: [(c) => c.rotate()],
    connectionRoute: [(c) => c.connectionRoute()],
    requestConnection: [(c) => c.requestConnection(encode('x'), null, 100)],
    explainRoute: [(c) => c.explainRoute('SELECT 1'), (c) => c.explainRoute(wrong)],
    setRoutingStrategy: [(c) => c.setRoutingStrategy('adaptive'), (c) => c.setRoutingStrategy(wrong)],
    'sessions.call': [
      (c, options) => c.sessions.call('s', encode('x'), options),
      (c) => c.sessions.call('s', wrong),
    ],
    'sessions.end': [(c, options) => c.sessions.end('s', options), (c) => c.sessions.end(wrong)],
    'sessions.listen': [
      (c, options) => c.sessions.listen('s', options).next(),
      (c) => c.sessions.listen(wrong),
    ],
  };

  test('that has stopped refuses every call', async () => {
    const messenger = new FakeMessenger();
    messenger.requestPlan = () => expect.unreachable();
    const timeouts = { queryTimeoutMs: 100, attemptTimeoutMs: 100 };
    const client = new ClusterClient({ clock: new ManualClock(), messenger, nodes: ['n1'], ...timeouts });
    const inAnyState = ['getAllMetrics', 'prometheus', 'stop', String(Symbol.asyncDispose)];
    const listed = [...Object.keys(uses), ...inAnyState, 'assertOpen', 'connected'];
    expect(namesOf(client)).toEqual(listed.sort());
    const invalid = each(withArguments(uses), 'MANAGER_ARGUMENT_INVALID');
    const { signal } = new AbortController();
    expect(await endsOf(uses, client, { signal }, 1)).toEqual(invalid);
    await client.stop();
    await client.stop();
    expect(await endsOf(uses, client, { signal })).toEqual(each(Object.keys(uses), 'MANAGER_STOPPED'));
    expect(await endsOf(uses, client, { signal }, 1)).toEqual(invalid);
    expect(getEventListeners(signal, 'abort')).toEqual([]);
  });
});
