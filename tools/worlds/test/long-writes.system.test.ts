import { ClusterError } from '@cluster/core';
import { replicaProgressMachine } from '@cluster/manager/machines';
import { simulatedManager } from '@cluster/manager/simulated';
import { World } from '@cluster/sim';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { OwnRun } from '../src/lab/own.ts';
import { longWrites, readInvariant } from '../src/manager/long-writes.ts';
import { SlowCounter } from '../src/manager/slow-counter.ts';

vi.setConfig({ testTimeout: 120_000 });
afterEach(() => void vi.restoreAllMocks());

/** Runs the seeds up to the first that breaks an invariant. */
async function runSeeds(
  first: number,
  last: number,
): Promise<{ readonly broken: string | null; readonly reads: number }> {
  let reads = 0;
  for (let seed = first; seed <= last; seed++) {
    const run = new OwnRun({ world: longWrites.name, seed, faults: true }, longWrites, { trace: false });
    await run.ended;
    if (run.failure !== null) return { broken: run.failure.invariant, reads };
    reads += run.world.counters.snapshot()['readsDuringLongWrites'] ?? 0;
  }
  return { broken: null, reads };
}

test('reads overtake long writes under faults, and stay linearizable', async () => {
  const { broken, reads } = await runSeeds(2, 3);
  expect(broken).toBeNull();
  expect(reads).toBeGreaterThan(0);
}, 300_000);

test('a planted bug is found: a majority of the replicas decides the read index', async () => {
  type Poll = { context: { bounds: readonly unknown[] }; event: { bound: unknown } };
  const guards = replicaProgressMachine.implementations.guards as Record<string, (poll: Poll) => boolean>;
  vi.spyOn(guards, 'allBoundsAreOfThisEpoch').mockImplementation(
    ({ context, event }) => [...context.bounds, event.bound].filter(Boolean).length >= 2,
  );
  expect((await runSeeds(3, 40)).broken).toBe(readInvariant);
}, 900_000);

/** Three replicas and the gateway `gw`. A write `long` takes the given time at each replica. */
async function cluster(
  durationMs: (name: string, leader: string) => number,
  checkpointMs = (_name: string): number => 0,
  compacts = false,
) {
  const world = new World({ seed: 3 });
  const voters = ['n1', 'n2', 'n3'];
  const nodes = new Map<string, ReturnType<typeof simulatedManager>>();
  const databases = new Map<string, SlowCounter>();
  let leader = '';
  for (const name of [...voters, 'gw'])
    world.spawn(name, (ports) => {
      const database: SlowCounter = new SlowCounter({
        clock: ports.clock,
        durationMs: (command) => (command === 'long' ? durationMs(name, leader) : 0),
        checkpointMs: () => (database.count > 1 ? checkpointMs(name) : 0),
      });
      if (compacts) Object.assign(database.stateMachine, { snapshots: database.snapshots });
      const timeouts = { heartbeatMs: 500, electionTimeoutMinMs: 1500, electionTimeoutMaxMs: 2000 };
      const raft = { ...timeouts, ...(compacts && { snapshotEntries: 5, logTailEntries: 2 }) };
      const join = name === 'n1' ? [] : [`${world.addressOf('n1')}:7946`];
      nodes.set(name, simulatedManager(ports, { database, config: { voters, join, raft } }));
      databases.set(name, database);
      return {};
    });
  const at = (name: string) => nodes.get(name) as ReturnType<typeof simulatedManager>;
  await world.settle(Promise.all([...nodes.values()].map((node) => node.start())));
  await world.pass(6000);
  await world.settle(at('gw').query('short'));
  await world.pass(1000);
  leader = at('n1').leadership.status().leaderId ?? '';
  const [follower = '', other = ''] = voters.filter((name) => name !== leader);
  /** The nodes that are not ready at any second of this time. */
  const unreadyWithin = async (seconds: number): Promise<readonly string[]> => {
    const unready = new Set<string>();
    for (let second = 0; second < seconds; second++, await world.pass(1000))
      for (const name of voters) if (!(await at(name).healthCheck()).ready) unready.add(name);
    return [...unready];
  };
  return { world, at, databases, voters, leader, follower, other, unreadyWithin };
}

const outcome = (call: Promise<{ readonly rowsAffected: number }>): Promise<number | string> =>
  call.then(
    ({ rowsAffected }) => rowsAffected,
    ({ code, retry }: ClusterError) => `${code} ${retry}`,
  );

describe('while all replicas apply a write for 25 s', () => {
  test.each(['follower', 'gateway'])(
    'nodes stay ready and serve reads, other writes fail safely, and its caller at a %s gets the result',
    async (place) => {
      const { world, at, databases, voters, follower, unreadyWithin } = await cluster(() => 25_000);
      const long = outcome(at(place === 'gateway' ? 'gw' : follower).query('long'));
      await world.pass(1000);
      const others = [...voters, 'gw'].map((name) => outcome(at(name).query('short')));
      const patient = outcome(at(follower).query('short', { timeoutMs: 60_000 }));
      expect(await unreadyWithin(15)).toEqual([]);
      for (const name of [...voters, 'gw'])
        for (const consistency of ['linearizable', 'read-your-writes', 'stale'] as const) {
          const { rows } = await world.settle(at(name).query('read', { consistency, timeoutMs: 200 }));
          expect(rows).toEqual([[1]]);
        }
      expect(await Promise.all(others)).toEqual(Array(4).fill('MANAGER_WRITES_BLOCKED safe'));
      expect(await world.settle(Promise.all([long, patient]))).toEqual([2, 3]);
      await world.pass(3000);
      expect(voters.map((name) => databases.get(name)?.count)).toEqual([3, 3, 3]);
    },
  );

  test('linearizable reads continue after a leader election', async () => {
    const { world, at, leader, follower } = await cluster(() => 25_000);
    void outcome(at(follower).query('long'));
    await world.pass(1000);
    world.pause(leader);
    await world.pass(4000);
    world.resume(leader);
    await world.pass(3000);
    expect(at(follower).leadership.status().leaderId).not.toBe(leader);
    expect((await world.settle(at(follower).read('read', { timeoutMs: 200 }))).rows).toEqual([[1]]);
  });

  test('default reads are served after a rolling restart, in which each node has started from another snapshot', async () => {
    const { world, at, voters } = await cluster(() => 25_000, undefined, true);
    for (const name of voters) {
      for (let write = 0; write < 12; write++) await world.settle(at('gw').query('short'));
      await world.settle(at(name).leave());
      await world.settle(at(name).stop());
      world.crash(name);
      world.restart(name);
      await world.settle(at(name).start());
      if (name === 'n1') await world.settle(at(name).joinCluster(`${world.addressOf('n2')}:7946`));
      await world.pass(6000);
    }
    void outcome(at('n1').query('long'));
    await world.pass(1000);
    for (const name of [...voters, 'gw'])
      expect((await world.settle(at(name).query('read', { timeoutMs: 200 }))).rows).toEqual([[37]]);
  });

  test('a default read that has to wait for a replica that is down names the levels that are served', async () => {
    const { world, at, follower, other } = await cluster(() => 25_000);
    void outcome(at(follower).query('long'));
    await world.pass(1000);
    world.crash(other);
    await expect(world.settle(at(follower).query('read'))).rejects.toMatchObject({
      advice: expect.stringContaining("'read-your-writes' or 'stale'"),
    });
    for (const consistency of ['read-your-writes', 'stale'] as const)
      expect((await world.settle(at(follower).query('read', { consistency }))).rows).toEqual([[1]]);
  });

  test('a timeout that the caller has set holds, and its error names the cause', async () => {
    const { world, at, leader } = await cluster(() => 25_000);
    await expect(world.settle(at(leader).query('long', { timeoutMs: 3000 }))).rejects.toMatchObject({
      code: 'MANAGER_QUERY_TIMEOUT',
      retry: 'unsafe',
      cause: { code: 'MANAGER_WRITES_BLOCKED' },
    });
  });

  test('a linearizable read waits if a replica is down, and the write survives the failover', async () => {
    const { world, at, leader, follower, unreadyWithin } = await cluster(() => 25_000);
    const long = outcome(at(follower).query('long'));
    await world.pass(1000);
    world.crash(leader);
    const read = at(follower).read('read', { timeoutMs: 60_000 });
    await world.pass(6000);
    expect((await unreadyWithin(12)).filter((name) => name !== leader)).toEqual([]);
    expect((await world.settle(read)).rows).toEqual([[2]]);
    expect(await world.settle(long)).toBe(2);
  });
});

test('default reads are served while a committed write fits on no disk', async () => {
  const { world, at, databases, voters, follower } = await cluster(() => 1e7);
  void outcome(at(follower).query('long'));
  await world.pass(100);
  const full = new ClusterError({
    code: 'DISK_FULL',
    fault: 'environment',
    message: 'Full.',
    advice: 'Free it.',
  });
  // Its attempts are no progress, so such a database reports no long write.
  for (const database of databases.values())
    Object.assign(database, { obstacle: () => full, load: () => ({ queueDepth: 0, utilization: 0 }) });
  await world.pass(30_000);
  for (const name of [...voters, 'gw'])
    expect((await world.settle(at(name).query('read', { timeoutMs: 200 }))).rows).toEqual([[1]]);
});

describe('after a read has seen a long write at the fastest replica, a read at another sees it too', () => {
  async function countAfter(fault: 'restart' | 'checkpoint'): Promise<unknown> {
    let fast = '';
    const { world, at, follower, other } = await cluster(
      (name) => (name === fast ? 1000 : 10_000),
      (name) => (name === fast && fault === 'checkpoint' ? 20_000 : 0),
    );
    fast = follower;
    void outcome(at(other).query('long'));
    await world.pass(1500);
    expect((await world.settle(at(follower).read('read'))).rows).toEqual([[2]]);
    if (fault === 'restart') {
      fast = '';
      world.crash(follower);
      world.restart(follower);
      await world.settle(at(follower).start());
      await world.pass(4000);
    }
    return (await world.settle(at(other).read('read', { timeoutMs: 30_000 }))).rows[0]?.[0];
  }

  test('if that replica has restarted and lost it', async () => expect(await countAfter('restart')).toBe(2));

  test('if that replica has not completed its batch', async () =>
    expect(await countAfter('checkpoint')).toBe(2));

  test('but not with a planted bug: the database does not report what is visible', async () => {
    vi.spyOn(SlowCounter.prototype, 'visibleIndex').mockReturnValue(0);
    expect(await countAfter('checkpoint')).toBe(1);
  });
});

describe('a single stuck replica', () => {
  test('becomes unready, and its reads go to other replicas', async () => {
    let stuck = '';
    const { world, at, follower, unreadyWithin } = await cluster((name) => (name === stuck ? 1e7 : 2000));
    stuck = follower;
    expect(await world.settle(outcome(at(follower).query('long')))).toBe(2);
    expect(await unreadyWithin(14)).toEqual([follower]);
    for (const consistency of ['linearizable', 'read-your-writes', 'stale'] as const)
      expect((await world.settle(at(follower).query('read', { consistency }))).rows).toEqual([[2]]);
    expect(await world.settle(outcome(at(follower).query('short')))).toBe(3);
  });

  test('as the leader, transfers leadership, so that a waiting write completes', async () => {
    const { world, at, leader, follower, unreadyWithin } = await cluster((name, its) =>
      name === its ? 1e7 : 0,
    );
    const long = outcome(at(follower).query('long'));
    expect(await unreadyWithin(14)).toEqual([leader]);
    expect(await world.settle(long)).toBe(2);
  });
});
