// A setting is never refused only because of the default of another one, in the manager or in any of its packages.
import { parseBalancerConfig } from '@cluster/balancer/support';
import { parseConfig } from '@cluster/core';
import { parseHealthConfig } from '@cluster/health/support';
import { raftConfigSchema } from '@cluster/raft/support';
import { parseQuorumConfig, parseSwimConfig } from '@cluster/swim/support';
import { transportConfigSchema } from '@cluster/transport/support';
import { describe, expect, it } from 'vitest';
import { parseManagerConfig } from '../../src/base/config.ts';
import { SimulatedCluster } from '../simulated-cluster.ts';

const parsers = {
  manager: parseManagerConfig,
  health: parseHealthConfig,
  balancer: parseBalancerConfig,
  swim: (given: object) => parseSwimConfig({ name: 'a', bind: { host: '127.0.0.1', port: 0 }, ...given }),
  quorum: (given: object) => parseQuorumConfig({ name: 'a', ...given }),
  raft: (given: object) => parseConfig(raftConfigSchema, { nodeId: 'a', voters: ['a'], ...given }, 'RAFT'),
  transport: (given: object) =>
    parseConfig(transportConfigSchema, { nodeId: 'a', clusterName: 'c', bind: null, ...given }, 'TRANSPORT'),
};
type Package = keyof typeof parsers;
const mebi = 1024 * 1024;

describe('a default that conflicts with a given setting', () => {
  it.each<[Package, object, object]>([
    ['health', { intervalMs: 1000 }, { timeoutMs: 400 }],
    ['health', { timeoutMs: 8000 }, { intervalMs: 20_000 }],
    ['manager', { queryTimeoutMs: 1000 }, { attemptTimeoutMs: 500 }],
    ['manager', { attemptTimeoutMs: 20_000, stallToleranceMs: 1000 }, { queryTimeoutMs: 100_000 }],
    ['balancer', { ejection: { baseMs: 60_000 } }, { ejection: { maxMs: 60_000 } }],
    ['balancer', { ejection: { maxMs: 1000 } }, { ejection: { baseMs: 1000 } }],
    ['raft', { heartbeatMs: 200 }, { electionTimeoutMinMs: 1000, electionTimeoutMaxMs: 2000 }],
    ['raft', { electionTimeoutMinMs: 1000 }, { heartbeatMs: 50, electionTimeoutMaxMs: 2000 }],
    ['raft', { electionTimeoutMaxMs: 100 }, { heartbeatMs: 10, electionTimeoutMinMs: 50 }],
    ['raft', { commandBytesMax: 16 * mebi }, { messageBytesMax: 16 * mebi + 1024 }],
    ['raft', { messageBytesMax: 65_536 }, { commandBytesMax: 64_512, appendBytesMax: 64_512 }],
    ['raft', { logBytesMax: mebi }, { logTailBytes: 65_536 }],
    ['swim', { probePeriodMs: 200 }, { pingTimeoutMs: 100 }],
    ['swim', { probePeriodMs: 10_000 }, { suspectTimeoutMs: 50_000 }],
    ['swim', { preset: 'wan', probePeriodMs: 1000 }, { pingTimeoutMs: 500 }],
    ['swim', { suspectTimeoutMs: 300 }, { probePeriodMs: 60, pingTimeoutMs: 30, gossipPeriodMs: 30 }],
    ['swim', { reapAfterMs: 5000 }, { gossipToTheDeadMs: 5000 }],
    ['swim', { metadata: { ownerBytesMax: 2 * mebi } }, { userMessageBytesMax: 2 * mebi + 2048 }],
    ['quorum', { quorumTtlMs: 1000 }, { heartbeatMs: 200 }],
    ['quorum', { heartbeatMs: 4000 }, { quorumTtlMs: 20_000, leaseTimeoutMs: 48_000 }],
    ['transport', { messageBytesMax: 32 * mebi }, { queueBytesMax: 33 * mebi }],
    ['transport', { backoffMaxMs: 20 }, { backoffMinMs: 20 }],
    ['transport', { streamWindowBytes: 64 * mebi }, { sessionWindowBytes: 64 * mebi }],
  ])('is derived in %s from %j', (name, given, derived) => {
    const config = parsers[name](given);
    expect(config).toMatchObject(given);
    expect(config).toMatchObject(derived);
  });

  it('stays if the configuration is valid with it', () => {
    expect(parseHealthConfig({ intervalMs: 3000 }).timeoutMs).toBe(2000);
  });

  it.each<[Package, object, RegExp]>([
    ['health', { intervalMs: 1000, timeoutMs: 1000 }, /timeoutMs: must be below intervalMs/],
    ['raft', { heartbeatMs: 3_000_000 }, /electionTimeoutMinMs: must be at least two heartbeats/],
    ['health', { intervalMs: 1000, fal: 1 }, /valid: unknown "fal"; did you mean "fall"\?$/],
  ])('is refused by its rule where no value fits: %s with %j', (name, given, message) => {
    expect(() => parsers[name](given)).toThrow(message);
  });
});

it('the control store opens although the Raft message size is below its own command size', async () => {
  const cluster = new SimulatedCluster('a');
  await cluster.start('a', { raft: { messageBytesMax: 65_536 } });
  const lock = await cluster.world.settle(cluster.at('a').locks.acquire('job', { timeoutMs: 10_000 }));
  expect(lock.isHeld()).toBe(true);
});
