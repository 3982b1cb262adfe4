import { describeConfig, silentLogger } from '@cluster/core';
import { coordinationSettings } from '@cluster/leases';
import { describe, expect, it } from 'vitest';
import { checkSections } from '../src/wiring/config-sections.ts';
import { type ManagerConfig, managerConfigSchema, parseManagerConfig } from '../src/base/config.ts';
import type { ManagerConfigInput } from '../src/generated/options.ts';
import { settings } from '../src/node/gathered-settings.ts';

const parse = (input: ManagerConfigInput): ManagerConfig =>
  checkSections(parseManagerConfig(input), silentLogger);

const former = {
  spareMs: 7,
  rosterTimeoutMs: 700,
  coordination: { lifeTtlMs: 300, lives: 'always' },
  sessions: { copyAt: 'home' },
  raft: { rests: false, snapshotPieceBytes: 4096 },
} as const;
const standard = {
  leaveQuorumWaitMs: 7,
  membershipTimeoutMs: 700,
  coordination: { leaseTtlMs: 300, nodeLeases: 'always' },
  sessions: { backupPlacement: 'home' },
  raft: { quiesce: false, snapshotChunkBytes: 4096 },
} as const;

describe('the standard name of a setting', () => {
  it.each([0, 1000])(
    'has the effect of the former one, with a stall tolerance of %d ms',
    (stallToleranceMs) => {
      expect(parse({ ...standard, stallToleranceMs })).toEqual(parse({ ...former, stallToleranceMs }));
      expect(parse({ ...standard, stallToleranceMs })).toMatchObject(former);
    },
  );

  it('is readable in a parsed configuration, which keeps its keys', () => {
    const parsed = parseManagerConfig(former);
    expect([parsed.leaveQuorumWaitMs, parsed.membershipTimeoutMs]).toEqual([7, 700]);
    expect(coordinationSettings(parsed.coordination)?.leaseTtlMs).toBe(300);
    expect(Object.keys(parsed)).not.toContain('leaveQuorumWaitMs');
    expect(parseManagerConfig({ ...parsed, spareMs: 8 }).leaveQuorumWaitMs).toBe(8);
  });

  it('has an environment variable', async () => {
    const env = {
      CLUSTER_LEAVE_QUORUM_WAIT_MS: '7',
      CLUSTER_MEMBERSHIP_TIMEOUT_MS: '700',
      CLUSTER_COORDINATION_LEASE_TTL_MS: '300',
      CLUSTER_COORDINATION_NODE_LEASES: 'always',
      CLUSTER_SESSIONS_BACKUP_PLACEMENT: 'home',
      CLUSTER_RAFT_QUIESCE: 'false',
      CLUSTER_RAFT_SNAPSHOT_CHUNK_BYTES: '4096',
    };
    expect(await settings({ env })).toEqual(standard);
  });

  it('appears in the error about its value', () => {
    expect(() => parse({ coordination: { leaseTtlMs: 1 } })).toThrow(
      'coordination.leaseTtlMs: must be at least 200',
    );
    expect(() => parse({ raft: { snapshotChunkBytes: 1 } })).toThrow(
      'snapshotChunkBytes: must be at least 1024',
    );
  });

  it('may repeat the former one, but not contradict it', () => {
    expect(parse({ spareMs: 7, leaveQuorumWaitMs: 7 }).spareMs).toBe(7);
    expect(() => parse({ spareMs: 7, leaveQuorumWaitMs: 8 })).toThrow(
      'leaveQuorumWaitMs and its former name spareMs have different values',
    );
    expect(() => parse({ raft: { rests: true, quiesce: false } })).toThrow(
      /In `raft`.*quiesce and its former name/,
    );
  });

  it('has the description and the default in the reference', () => {
    const entry = (name: string): unknown =>
      describeConfig(managerConfigSchema).find(({ key }) => key === name);
    expect(entry('membershipTimeoutMs')).toMatchObject({
      default: 60_000,
      range: '100 … 3600000',
      description: 'Default timeout of addNode() and removeNode().',
    });
    expect(entry('rosterTimeoutMs')).toMatchObject({
      description: 'The former name of `membershipTimeoutMs`.',
      advice: '',
    });
  });
});
