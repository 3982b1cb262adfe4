// Calls through gateways and clients while commits take longer than `attemptTimeoutMs`, in virtual time.
import { World } from '@cluster/sim';
import { expect, it } from 'vitest';
import { simulatedClient } from '../simulated-client.ts';
import { SimulatedCluster } from '../simulated-cluster.ts';

const voters = ['n1', 'n2', 'n3'];
const patient = { timeoutMs: 120_000 };

class SlowDiskCluster extends SimulatedCluster {
  flushMs = (_node: string): number => 0;

  protected override createWorld(): World {
    const world = new World({ seed: 7 });
    const spawn = world.spawn.bind(world);
    world.spawn = (name, boot, options) =>
      spawn(
        name,
        (ports, ...rest) => {
          const open: typeof ports.disk.open = (path, how, done) =>
            ports.disk.open(path, how, (opened) => {
              if (!opened.ok) return done(opened);
              const file = opened.value;
              const sync: typeof file.sync = (synced) =>
                void ports.clock.setTimer(this.flushMs(name), () => file.sync(synced));
              done({ ok: true, value: { ...file, sync } });
            });
          return boot({ ...ports, disk: { ...ports.disk, open } }, ...rest);
        },
        options,
      );
    return world;
  }

  get leader(): string {
    return voters.find((id) => this.at(id).leadership.isLeader) as string;
  }
}

async function start(): Promise<SlowDiskCluster> {
  const cluster = new SlowDiskCluster(...voters, 'gateway');
  await cluster.startAll([...voters, 'gateway'], { voters });
  await cluster.untilReady(...voters, 'gateway');
  return cluster;
}

const senders = {
  gateway: async (cluster: SimulatedCluster) => cluster.at('gateway'),
  client: (cluster: SimulatedCluster) => simulatedClient(cluster, 'web', voters),
  'client behind a gateway': (cluster: SimulatedCluster) => simulatedClient(cluster, 'web', ['gateway']),
};

it.each(Object.entries(senders))('a %s waits for one flush per commit', async (_name, connect) => {
  const cluster = await start();
  const sender = await connect(cluster);
  // The first write also opens a client session, whose retries take another flush.
  for (const [flushMs, flushes] of [
    [12_000, 3],
    [2100, 1],
    [7000, 1],
  ] as const) {
    cluster.flushMs = () => flushMs;
    const { code, tookMs } = await cluster.outcome(sender.query('ADD a 1', patient));
    expect(code).toBe('ok');
    expect(tookMs).toBeGreaterThanOrEqual(flushMs);
    expect(tookMs).toBeLessThan(flushes * flushMs + 500);
    cluster.flushMs = () => 0;
    await cluster.world.pass(flushMs + 1000);
  }
  expect(Number(await cluster.query('n1', 'GET a'))).toBe(3);
});

it('a lock is granted although each control store commit takes longer than half of the lease TTL', async () => {
  const cluster = await start();
  const acquire = (name: string) =>
    cluster.outcome(
      Promise.all(['n1', 'gateway'].map((id) => cluster.at(id).locks.acquire(`${name}-${id}`, patient))),
    );
  await acquire('first');
  cluster.flushMs = () => 3000;
  const { code, tookMs } = await acquire('second');
  expect(code).toBe('ok');
  expect(tookMs).toBeLessThan(5 * 3000);
});

it('a first write waits for a quorum for as long as its timeout allows', async () => {
  const cluster = await start();
  for (const id of ['n2', 'n3']) cluster.world.pause(id);
  const writes = Promise.all(['n1', 'gateway'].map((id) => cluster.at(id).query('ADD a 1', patient)));
  writes.catch(() => undefined);
  await cluster.world.pass(70_000);
  for (const id of ['n2', 'n3']) cluster.world.resume(id);
  expect(await cluster.outcome(writes)).toMatchObject({ code: 'ok' });
  expect(Number(await cluster.query('n1', 'GET a'))).toBe(2);
});

it('a write passes a frozen leader after attemptTimeoutMs, and is applied once', async () => {
  const cluster = await start();
  await cluster.query('gateway', 'ADD a 1');
  const { leader } = cluster;
  cluster.world.pause(leader);
  const { code, tookMs } = await cluster.outcome(cluster.at('gateway').query('ADD a 1', patient));
  expect(code).toBe('ok');
  expect(tookMs).toBeLessThan(2200);
  cluster.world.resume(leader);
  await cluster.world.pass(3000);
  expect(Number(await cluster.query(leader, 'GET a'))).toBe(2);
});

// One of them leads the main group, and one the control store.
it.each(voters)('locks and writes resume while the disk of %s hangs', async (hung) => {
  const cluster = await start();
  const other = cluster.at(voters.find((id) => id !== hung) as string);
  await cluster.outcome(other.locks.acquire('first', patient));
  await cluster.world.pass(5000);
  cluster.flushMs = (node) => (node === hung ? 3_600_000 : 0);
  const limit = { timeoutMs: 25_000 };
  const calls = Promise.all([other.locks.acquire('second', limit), other.query('ADD a 1', limit)]);
  expect(await cluster.outcome(calls)).toMatchObject({ code: 'ok' });
  expect(Number(await cluster.query(cluster.leader, 'GET a'))).toBe(1);
});
