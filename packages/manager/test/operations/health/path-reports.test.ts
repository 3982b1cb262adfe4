/** How nodes report their paths, to each other and in their metrics. */
import { MetricsRegistry } from '@cluster/core';
import { HealthMonitor } from '@cluster/health';
import { VirtualClock } from '@cluster/sim';
import { failure, settle } from '@cluster/sim/testing';
import { RemoteHandlerError } from '@cluster/transport';
import { describe, expect, it } from 'vitest';
import { MeasuredPaths } from '../../../src/operations/health/paths.ts';
import { FakeMessenger } from '../../fakes.ts';

interface Node {
  readonly paths: MeasuredPaths;
  readonly messenger: FakeMessenger;
}

/** Connected nodes that monitor each other. */
function makeNodes(names: readonly string[]) {
  const clock = new VirtualClock();
  const nodes = new Map<string, Node>();
  const asked: string[] = [];
  names.forEach((name, seed) => {
    const messenger = new FakeMessenger();
    const monitor = new HealthMonitor(
      {},
      {
        clock,
        seed,
        prober: { probe: (_peer, done) => done({ ok: true, value: 1 }) },
        tell: (report) => paths.tell(report),
      },
    );
    const paths = new MeasuredPaths({
      monitor,
      messenger,
      pings: { heardMsAgo: () => null },
      registry: new MetricsRegistry(),
    });
    messenger.requestPlan = async (to, typeId, bytes) => {
      asked.push(`${name} ${to}`);
      const handler = nodes.get(to)?.messenger.handlers.get(typeId);
      if (handler === undefined) throw new RemoteHandlerError(to, 'TRANSPORT_NO_HANDLER', 'no handler');
      const { signal } = new AbortController();
      return (await handler(bytes, { from: name, role: 'node', signal })) ?? new Uint8Array(0);
    };
    nodes.set(name, { paths, messenger });
  });
  for (const [name, { paths, messenger }] of nodes)
    for (const peer of names.filter((other) => other !== name)) {
      paths.watch(peer);
      messenger.tell(true, peer);
    }
  const workOf = (by: string, peer: string) =>
    nodes
      .get(by)
      ?.paths.paths()
      .find((path) => path.peer === peer)?.work;
  /** Calls to `n3` fail for some, all others are answered. */
  const pass = async (seconds: number, failingFor: readonly string[]): Promise<void> => {
    for (let i = 0; i < 10 * seconds; i++) {
      for (const [name, { paths }] of nodes)
        for (const peer of names)
          if (peer !== name) paths.beginCall(peer)(peer !== 'n3' || !failingFor.includes(name));
      clock.advance(100);
      await settle();
    }
  };
  return { nodes, asked, workOf, pass };
}

describe('nodes that see requests to a peer fail', () => {
  it('share their reports until all of them know', async () => {
    const { workOf, pass, asked } = makeNodes(['n1', 'n2', 'n3', 'n4']);
    await pass(3, []);
    // A healthy cluster sends no reports.
    expect(asked).toEqual([]);
    await pass(4, ['n1']);
    expect([workOf('n1', 'n3'), workOf('n4', 'n3')]).toEqual(['doubted', 'doubted']);
    await pass(4, ['n1', 'n2']);
    expect([workOf('n1', 'n3'), workOf('n2', 'n3'), workOf('n4', 'n3')]).toEqual([
      'failing',
      'failing',
      'failing',
    ]);
  });
});

describe("another node's path report", () => {
  it('is returned on request, and an invalid report is rejected', async () => {
    const { nodes } = makeNodes(['n1', 'n2', 'n3']);
    const [n1, n2] = [nodes.get('n1') as Node, nodes.get('n2') as Node];
    expect((await n1.paths.ask('n2', {})).map(({ peer }) => peer)).toEqual(['n1', 'n3']);
    const { signal } = new AbortController();
    const handler = n2.messenger.handlers.get(41);
    await expect(handler?.(Uint8Array.of(1), { from: 'n1', role: 'node', signal })).rejects.toMatchObject({
      code: 'MANAGER_MESSAGE_REFUSED',
    });
  });
});

it('each path metric in getAllMetrics() tracks the paths, in total and per peer', () => {
  const [clock, registry] = [new VirtualClock(), new MetricsRegistry()];
  const down = new Set<string>();
  let bytes = 0;
  const monitor = new HealthMonitor(
    { jitter: 0 },
    {
      clock,
      seed: 1,
      metrics: registry,
      acknowledgedBytes: () => (bytes += 1_250_000),
      prober: {
        probe: (peer, done) => {
          const datagrams = { sent: 100, answered: 81 };
          if (down.has(peer)) done({ ok: false, error: failure('MANAGER_PEER_LOST', 'safe') });
          else done({ ok: true, value: { roundTripMs: peer === 'n2' ? 2 : 4, datagrams } });
        },
      },
    },
  );
  const messenger = new FakeMessenger();
  const paths = new MeasuredPaths({ monitor, messenger, pings: { heardMsAgo: () => null }, registry });
  for (const peer of ['n2', 'n3']) paths.watch(peer);
  expect(paths.metrics()).toMatchObject({ health_checks: 0, packet_loss_rate: 0 });
  expect(paths.metrics()).not.toHaveProperty(['packet_loss_rate{peer="n2"}']);

  clock.advance(20_000);
  const before = paths.metrics();
  expect(before).toMatchObject({
    health_checks: 10,
    'health_checks{peer="n2"}': 5,
    failed_health_checks: 0,
    average_latency_ms: 3,
    'average_latency_ms{peer="n3"}': 4,
    route_optimizations: 0,
  });
  expect(before['packet_loss_rate']).toBeCloseTo(0.1, 10);
  expect(before['packet_loss_rate{peer="n3"}']).toBeCloseTo(0.1, 10);
  // The two are read in turn: each has acknowledged 2.5 MB in ten seconds.
  expect(before['bandwidth_mbps{peer="n2"}']).toBeCloseTo(2, 6);
  expect(before['bandwidth_mbps']).toBeCloseTo(4, 6);

  const link = { peer: 'n2', state: 'up', roundTripMs: 1, packetLoss: 0 } as const;
  monitor.receiveReport('n3', { links: [link], doubted: [] });
  down.add('n2');
  clock.advance(20_000);
  expect(paths.metrics()).toMatchObject({
    failed_health_checks: expect.any(Number),
    'failed_health_checks{peer="n3"}': 0,
    route_optimizations: 1,
    'route_optimizations{peer="n2"}': 1,
    paths_down: 1,
    paths_up: expect.any(Number),
  });
  expect(paths.metrics()['failed_health_checks{peer="n2"}']).toBeGreaterThanOrEqual(3);
  expect(paths.paths().find(({ peer }) => peer === 'n2')?.relay).toBe('n3');
  // Counters keep their values when a peer has gone.
  const { health_checks: checks } = paths.metrics();
  paths.unwatch('n2');
  expect(paths.metrics()['health_checks']).toBe(checks);
  paths.stop();
});
