// Whole nodes in virtual time, as people test their services: see docs/guides/simulate.md.
import { counter } from '@cluster/sessions/testing';
import { World } from '@cluster/sim';
import { encode, rejection } from '@cluster/sim/testing';
import { KvDatabase } from '@cluster/transactions/testing';
import { expect, it } from 'vitest';
import type { ClusterEvent } from '../src/index.ts';
import type { ManagerConfigInput } from '../src/generated/options.ts';
import { simulatedManager } from '../src/simulated.ts';

type Manager = ReturnType<typeof simulatedManager>;
const voters = ['n1', 'n2', 'n3'];

/** Three voters with a database and a shard, of which the third is in another datacentre. */
async function cluster(config: ManagerConfigInput = {}, listens = true) {
  const world = new World({ seed: 5 });
  const events: { readonly by: string; readonly type: ClusterEvent['type'] }[] = [];
  const running = new Map<string, Manager>();
  const start = (name: string, nodeId = name): Manager => {
    world.spawn(name, (ports) => {
      const datacenter = nodeId === 'n3' ? 'south' : 'north';
      const made = simulatedManager(
        { ...ports, name: nodeId },
        {
          config: { voters, datacenter, ...config },
          database: new KvDatabase(),
          shards: [{ group: 3, name: 'stock', database: new KvDatabase() }],
        },
      );
      running.set(name, made);
      void (async () => {
        if (listens) for await (const event of made.events()) events.push({ type: event.type, by: name });
      })();
      return {};
    });
    return running.get(name) as Manager;
  };
  const managers = voters.map((name) => start(name)) as [Manager, Manager, Manager];
  await world.settle(Promise.all(managers.map((manager) => manager.start())));
  const seeds = [`${world.addressOf('n1')}:7946`];
  await world.settle(Promise.all(managers.slice(1).map((manager) => manager.joinCluster(seeds))));
  return { world, managers, running, events, start, seeds };
}

it('a simulated node holds quorum while it is on the majority side', async () => {
  const { world, managers } = await cluster({ quorum: {} });
  const held = (): readonly boolean[] => managers.map(({ quorum }) => quorum?.holdsQuorum === true);
  await world.pass(2000);
  expect(held()).toEqual([true, true, true]);
  world.partition([['n1', 'n2'], ['n3']]);
  await world.pass(9000);
  expect(held()).toEqual([true, true, false]);
});

it('a removed voter is ready as a gateway, without the partition quorum, while it reaches the voters', async () => {
  const { world, managers } = await cluster({ quorum: {} });
  const [first, , removed] = managers;
  await world.pass(2000);
  await world.settle(first.removeNode('n3'));
  await world.pass(9000);
  expect(removed.quorum?.holdsQuorum).toBe(false);
  expect(await world.settle(removed.healthCheck())).toMatchObject({ ready: true });
  world.partition([['n1', 'n2'], ['n3']]);
  await world.pass(20_000);
  expect(await world.settle(removed.healthCheck())).toMatchObject({ ready: false });
});

it('datacenter names are enough for sessions to follow their callers, and for gossip to wait longer', async () => {
  // Few heartbeats, so that a minute passes quickly.
  const raft = { heartbeatMs: 400, electionTimeoutMinMs: 1200, electionTimeoutMaxMs: 2000 };
  const { world, managers, events } = await cluster({ raft });
  const [, , south] = managers;
  for (const { sessions } of managers) sessions.serve(counter);
  const ownerAfterCall = async (): Promise<string | undefined> => {
    await world.settle(south.sessions.call('basket', encode('1')));
    return (await world.settle(south.sessions.get('basket')))?.ownerId;
  };
  expect(await ownerAfterCall()).not.toBe('n3');
  while ((await ownerAfterCall()) !== 'n3' && world.nowMs < 100_000) await world.pass(500);
  expect(await ownerAfterCall()).toBe('n3');

  for (const name of ['n1', 'n2']) world.setLink('n3', name, { delayMinMs: 2000, delayMeanMs: 2001 });
  await world.pass(6000);
  expect(events.filter(({ type }) => type === 'Suspect')).toEqual([]);
});

it('a simulated node has shards, and transactions over them', async () => {
  const { world, managers } = await cluster();
  const [first, second, third] = managers;
  await world.settle(first.propose(encode('ADD apples 5'), { group: 3 }));
  await world.settle(
    second.transactions.run(async (transaction) => {
      await transaction.query('ADD sold 2');
      await transaction.query('ADD apples -2', { participant: 'stock' });
    }),
  );
  const read = third.read('GET apples', { group: 3, consistency: 'linearizable' });
  expect((await world.settle(read)).rows).toEqual([[3]]);
  expect((await world.settle(third.query('GET sold', { consistency: 'linearizable' }))).rows).toEqual([[2]]);
});

it('write transactions from all nodes are scheduled fairly, with single writes between them, even when the leader dies', async () => {
  const { world, managers } = await cluster();
  let attempts = 0;
  const increment = (manager: Manager, between?: () => Promise<void>): Promise<void> =>
    manager.transactions.run(async (transaction) => {
      attempts++;
      if (between !== undefined) await transaction.query('BEGIN IMMEDIATE');
      const { rows } = await transaction.query('GET n');
      await between?.();
      await transaction.query(`SET n ${Number(rows[0]?.[0]) + 1}`);
    });
  const single = (manager: Manager): Promise<unknown> => manager.query('ADD n 10');
  await world.settle(
    Promise.all([...managers, ...managers].flatMap((manager) => [increment(manager), single(manager)])),
  );
  // Hardly any is refused more than once.
  expect(attempts).toBeLessThan(18);
  const { leaderId } = managers[0].leadership.status();
  const others = managers.filter((_, at) => voters[at] !== leaderId);
  const killLeader = async (): Promise<void> => world.crash(leaderId as string);
  await world.settle(
    Promise.all([increment(others[0] as Manager, killLeader), increment(others[1] as Manager)]),
  );
  const read = others[1]?.query('GET n', { consistency: 'linearizable' });
  expect((await world.settle(read as Promise<{ rows: unknown }>)).rows).toEqual([[68]]);
});

it('a simulated node reaches a peer through a relay, and keeps its lease until then', async () => {
  const { world, managers, events } = await cluster({ relay: true, coordination: { nodeLeases: 'always' } });
  const [, first, second] = managers;
  second.onMessage('Custom', async () => undefined);
  await world.pass(2000);
  // The third one is the lease controller here.
  world.cut('n2', 'n3');
  world.cut('n3', 'n2');
  await world.pass(7000);
  await world.settle(first.sendMessage('n3', { kind: 'Custom', topic: 'hello', body: new Uint8Array(0) }));
  expect(first.getAllMetrics().communication['relayed_connections']).toBe(1);
  expect(events.filter(({ type }) => type === 'FailoverStarted')).toEqual([]);
});

it('a simulated node reads in its own datacentre', async () => {
  const { world, managers } = await cluster({ strategy: 'locality-aware' });
  await world.pass(2000);
  const readers = [];
  for (let i = 0; i < 10; i++)
    readers.push((await world.settle(managers[2].query('GET x', { consistency: 'stale' }))).nodeId);
  expect(new Set(readers)).toEqual(new Set(['n3']));
});

it('a simulated node fails when another process takes its ID', async () => {
  const { world, managers, events, start, seeds } = await cluster();
  const other = start('stranger', 'n1');
  await world.settle(other.start());
  await world.settle(other.joinCluster(seeds).catch(() => undefined));
  await world.pass(3000);
  expect(events.filter(({ type }) => type === 'NameLost')).toMatchObject([{ by: 'n1' }]);
  expect(await rejection(managers[0].query('GET x'))).toMatchObject({ code: 'MANAGER_FAILED' });
});

it('a simulated gateway sends its writes straight to the leader', async () => {
  const { world, managers, start, seeds } = await cluster();
  const gateway = start('n4');
  await world.settle(gateway.start());
  await world.settle(gateway.joinCluster(seeds));
  await world.settle(gateway.query('ADD x 1'));
  await world.pass(1000);
  const { leaderId } = managers[0].leadership.status();
  await world.settle(gateway.query('ADD x 1'));
  const { nodeId, rows } = await world.settle(gateway.query('ADD x 1'));
  expect([nodeId, rows]).toEqual([leaderId, [[3]]]);
});

async function stateAfterRestart({
  uptimeMs,
  waitMs,
}: {
  uptimeMs: number;
  waitMs: number;
}): Promise<string> {
  const { world, running } = await cluster();
  await world.pass(uptimeMs);
  world.crash('n2');
  world.restart('n2');
  const again = running.get('n2') as Manager;
  await world.settle(again.start());
  await world.pass(waitMs);
  return again.state;
}

it('a restarted simulated node finds its peers by itself, and is a member immediately', async () => {
  // Gossip saves the member list 500 ms after a change.
  expect(await stateAfterRestart({ uptimeMs: 2000, waitMs: 100 })).toBe('running.member');
});

it('a node that crashed before it saved the member list is found by its peers', async () => {
  // Each peer probes it within three probe periods.
  expect(await stateAfterRestart({ uptimeMs: 0, waitMs: 3500 })).toBe('running.member');
});

/** A cluster after its last write. Its program has not queried the leadership. */
async function idle(config: ManagerConfigInput = {}, listens = false) {
  const made = await cluster(config, listens);
  const { world, managers } = made;
  const sent = (): number =>
    Number(/raft_messages_sent_total\{group="0"\} (\d+)/.exec(managers[0].prometheus())?.[1]);
  /** Whether the main group sends few messages. One that is not quiescent sends 100 or more in this time. */
  const rests = async (): Promise<boolean> => {
    await world.pass(4000);
    const before = sent();
    await world.pass(5000);
    return sent() - before < 20;
  };
  await world.settle(managers[0].query('SET n 1'));
  return { ...made, rests };
}

it.each<[string, (manager: Manager) => unknown]>([
  ['asks whether it leads', ({ leadership }) => leadership.isLeader],
  ['asks who leads', ({ leadership }) => leadership.leaderId],
  ['follows the leadership', ({ leadership }) => leadership.events()],
  ['reads all events', (manager) => manager.events()],
  ['listens to all events', (manager) => manager.onEvent(() => undefined)],
])('the Raft group quiesces until a program %s, on any one node', async (_, use) => {
  const { managers, rests } = await idle();
  expect(await rests()).toBe(true);
  use(managers[1]);
  expect(await rests()).toBe(false);
});

it('an idle node is woken by few timers', async () => {
  const world = new World({ seed: 5 });
  let fired = 0;
  const managers: Manager[] = [];
  for (const name of voters)
    world.spawn(name, (ports) => {
      const setTimer: typeof ports.clock.setTimer = (delayMs, fire) =>
        ports.clock.setTimer(delayMs, () => {
          // A timer without a delay stands for the end of an event loop iteration.
          if (delayMs > 0) fired++;
          fire();
        });
      managers.push(
        simulatedManager({ ...ports, clock: { ...ports.clock, setTimer } }, { config: { voters } }),
      );
      return {};
    });
  await world.settle(Promise.all(managers.map((manager) => manager.start())));
  const seeds = [`${world.addressOf('n1')}:7946`];
  await world.settle(Promise.all(managers.slice(1).map((manager) => manager.joinCluster(seeds))));
  await world.pass(30_000);
  fired = 0;
  await world.pass(60_000);
  // Gossip takes one a second, and so does the log's leader. The stall meter takes four.
  expect(fired / 60 / voters.length).toBeGreaterThan(5.6);
  // Jitter spreads the rate from 6.94 to 7.03. One more timer a second on a single node would add 0.33.
  expect(fired / 60 / voters.length).toBeLessThan(7.15);
});

it('the Raft group does not quiesce if a program has listened since before the start', async () => {
  expect(await (await idle({}, true)).rests()).toBe(false);
});

it('reports and probes let the Raft group quiesce, and `raft.quiesce` takes precedence if set', async () => {
  const { world, managers, rests } = await idle();
  for (const manager of managers) {
    await world.settle(Promise.all([manager.status(), manager.leadership.waitForLeader()]));
    manager.getAllMetrics();
  }
  expect(await rests()).toBe(true);
  expect(await (await idle({ raft: { quiesce: false } })).rests()).toBe(false);
  const always = await idle({ raft: { quiesce: true } });
  expect(always.managers.filter(({ leadership }) => leadership.isLeader)).toHaveLength(1);
  expect(await always.rests()).toBe(true);
});

it.each<[string, ManagerConfigInput]>([
  [
    'heartbeats are rare',
    { raft: { heartbeatMs: 200, electionTimeoutMinMs: 1000, electionTimeoutMaxMs: 2000 } },
  ],
  ['stale reads must be young', { maxStalenessMs: 500, raft: { quiesce: true } }],
])('the Raft group does not quiesce where %s', async (_, config) => {
  expect(await (await idle(config)).rests()).toBe(false);
});

it('a follower that is partitioned while quiescent serves stale reads no longer than an active one', async () => {
  for (const afterMs of [0, 350, 700]) {
    const { world, managers } = await idle();
    await world.pass(4000 + afterMs);
    const { leaderId } = await world.settle(managers[0].status());
    const cut = managers.find(({ nodeId }) => nodeId !== leaderId) as Manager;
    world.partition([[cut.nodeId], voters.filter((id) => id !== cut.nodeId)]);
    await world.pass(9000);
    expect(await world.settle(cut.read('GET n', { consistency: 'stale' }))).toMatchObject({ rows: [[1]] });
    // The default of 10 s, and the longest election timeout.
    await world.pass(1500);
    const refused = await rejection(world.settle(cut.read('GET n', { consistency: 'stale' })));
    expect(refused).toMatchObject({ code: 'MANAGER_REPLICA_BEHIND' });
  }
});

it('a leader whose leadership was queried once detects a partition before another node leads', async () => {
  const { world, managers } = await idle();
  await world.pass(4000);
  const leader = managers.find(({ leadership }) => leadership.isLeader) as Manager;
  const others = managers.filter((manager) => manager !== leader);
  await world.pass(20_000);
  world.partition([[leader.nodeId], others.map(({ nodeId }) => nodeId)]);
  await world.pass(251);
  expect(leader.leadership.isLeader).toBe(false);
});

it('nodes with quiescent Raft groups stay healthy, and replace a silent leader when they write', async () => {
  const { world, managers, rests } = await idle({ raft: { quiesce: true } });
  expect(await rests()).toBe(true);
  for (const manager of managers) {
    expect(await world.settle(manager.healthCheck())).toMatchObject({ status: 'healthy' });
    const { rows, nodeId } = await world.settle(manager.query('GET n', { consistency: 'stale' }));
    expect([rows, voters.includes(nodeId)]).toEqual([[[1]], true]);
  }
  await world.pass(4000);
  const leader = managers.find(({ leadership }) => leadership.isLeader) as Manager;
  const [other, third] = managers.filter((manager) => manager !== leader) as [Manager, Manager];
  world.partition([[leader.nodeId], [other.nodeId, third.nodeId]]);
  const cutMs = world.nowMs;
  await world.settle(other.query('ADD n 1'));
  expect(world.nowMs - cutMs).toBeLessThan(800);
  await world.pass(1500);
  expect(leader.leadership.isLeader).toBe(false);
});
