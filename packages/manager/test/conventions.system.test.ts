/** What all packages have in common. The manager is the one package that may import them all. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { startBalancer } from '@cluster/balancer/node';
import { type AnyLogger, decodeTrace, MetricsRegistry, type SharedTrace } from '@cluster/core';
import { startTrace } from '@cluster/core/node';
import { startHealth } from '@cluster/health/node';
import { startRaft } from '@cluster/raft/node';
import { until } from '@cluster/sim/testing';
import { startSwim } from '@cluster/swim/node';
import { startTransport } from '@cluster/transport/node';
import { pino } from 'pino';
import { describe, expect, it, onTestFinished } from 'vitest';
import { ClusterNetworkManager } from '../src/node.ts';

const wait = { timeoutMs: 60_000 };

function directory(): string {
  const path = mkdtempSync(join(tmpdir(), 'conventions-'));
  onTestFinished(() => rmSync(path, { recursive: true, force: true }));
  return path;
}

function counter() {
  let count = 0;
  return {
    apply: (command: Uint8Array) => Uint8Array.of((count += command[0] ?? 0)),
    snapshot: () => Uint8Array.of(count),
    restore: (bytes: Uint8Array) => (count = bytes[0] ?? 0),
  };
}

interface Common {
  readonly logger?: AnyLogger;
  readonly metrics?: MetricsRegistry;
}

type Start = (
  options: Common & { readonly trace?: SharedTrace },
  ports: Common,
) => Promise<{ stop(): Promise<void> }>;

const fail = (): never => {
  throw new Error('listener bug');
};

/** Each starts a package, and causes an event whose listener throws. */
const packages: Readonly<Record<string, Start>> = {
  async swim(options, ports) {
    const swim = await startSwim({ nodeId: 'a', bind: '127.0.0.1:0', ...options }, ports);
    swim.onEvent(fail);
    swim.sendEvent('hello');
    return swim;
  },
  async transport(options, ports) {
    await using peer = await startTransport({ nodeId: 'b', tls: 'development' });
    const peers = { b: peer.local };
    const transport = await startTransport({ nodeId: 'a', tls: 'development', peers, ...options }, ports);
    transport.onEvent(fail);
    await transport.ping('b', wait);
    return transport;
  },
  async raft(options, ports) {
    const raft = await startRaft(
      { nodeId: 'a', voters: ['a'], dataDir: directory(), stateMachine: counter(), ...options },
      ports,
    );
    raft.onEvent(fail);
    await raft.propose(Uint8Array.of(1), wait);
    await raft.snapshot();
    return raft;
  },
  async balancer(options, ports) {
    const balancer = await startBalancer({ endpoints: ['x'], ...options }, ports);
    balancer.onEvent(fail);
    balancer.drain('x');
    return balancer;
  },
  async health(options, ports) {
    const monitor = await startHealth(
      { jitter: 0, ...options },
      { ...ports, prober: { probe: (_, done) => done({ ok: true, value: 1 }) } },
    );
    monitor.onEvent(fail);
    monitor.setEndpoints(['x']);
    await monitor.settled();
    return monitor;
  },
  async manager(options, ports) {
    const manager = await ClusterNetworkManager.create({ nodeId: 'a', ...options }, ports);
    manager.onEvent(fail);
    await manager.start();
    await manager.propose(Uint8Array.of(1), wait);
    return manager;
  },
};

describe.each(Object.entries(packages))('%s', (_, start) => {
  it.each(['first', 'second'])('takes a pino logger and metrics in its %s argument', async (argument) => {
    const lines: string[] = [];
    const common = {
      logger: pino({}, { write: (line) => void lines.push(line) }),
      metrics: new MetricsRegistry(),
    };
    const running = await (argument === 'first' ? start(common, {}) : start({}, common));
    onTestFinished(() => running.stop());
    await until(() => lines.some((line) => line.includes('listener bug')));
    const line: unknown = JSON.parse(lines.find((one) => one.includes('listener bug')) ?? '');
    expect(line).toMatchObject({ level: 50, msg: expect.stringMatching(/listener threw$/) as string });
    expect(common.metrics.prometheus()).toContain('cluster_');
  });
});

it.each([
  [
    ['swim', 'transport', 'raft', 'balancer', 'health'],
    ['balancer', 'health', 'raft:0', 'swim'],
  ],
  [['manager'], ['manager', 'raft:0', 'swim']],
])('records %j in one trace, under one node ID', async (names, cores) => {
  await using trace = await startTrace({ nodeId: 'a' });
  for (const name of names) {
    const running = await packages[name]?.({ trace, logger: { log: () => undefined } }, {});
    await running?.stop();
  }
  const steps = decodeTrace(await trace.dumpTrace()).records.filter((record) => record.kind === 'step');
  expect(steps.map(({ core }) => core)).toEqual(expect.arrayContaining(cores));
  expect(new Set(steps.map(({ node }) => node))).toEqual(new Set(['a']));
  expect(new Set(steps.map(({ seq }) => seq)).size).toBe(steps.length);
});

it('runs { apply, snapshot, restore } in a manager, across a snapshot and a restart', async () => {
  const options = { nodeId: 'a', dataDir: directory(), raft: { snapshotEntries: 16 } };
  for (const expected of [40, 80]) {
    await using manager = await ClusterNetworkManager.create({ ...options, stateMachine: counter() });
    await manager.start();
    for (let i = 0; i < 20; i++) await manager.propose(Uint8Array.of(1), wait);
    const all = await Promise.all(Array.from({ length: 20 }, () => manager.propose(Uint8Array.of(1), wait)));
    expect(Math.max(...all.map(({ result }) => result[0] ?? 0))).toBe(expected);
  }
});
