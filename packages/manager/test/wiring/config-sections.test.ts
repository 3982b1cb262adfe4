import { silentLogger } from '@cluster/core';
import { describe, expect, it } from 'vitest';
import { parseManagerConfig } from '../../src/base/config.ts';
import type { ManagerConfigInput } from '../../src/generated/options.ts';
import { checkParts } from '../../src/node/given-parts.ts';
import { checkSections } from '../../src/wiring/config-sections.ts';

const refusal = (input: ManagerConfigInput): string => {
  try {
    checkSections(parseManagerConfig(input));
    return 'accepted';
  } catch (error) {
    const { code, message } = error as { readonly code: string; readonly message: string };
    return `${code} ${message}`;
  }
};

describe('a configuration section', () => {
  it.each<[ManagerConfigInput, RegExp]>([
    [
      { raft: { leaseRead: true } },
      /^RAFT_CONFIG_INVALID In `raft`: .*"leaseRead"; did you mean "leaseReads"\?$/,
    ],
    [{ raft: { wal: { segmentByte: 1 } } }, /^RAFT_CONFIG_INVALID In `raft`: .*did you mean "segmentBytes"/],
    [{ swim: { probePeriod: 100 } }, /^SWIM_CONFIG_INVALID In `swim`: .*did you mean "probePeriodMs"/],
    [{ swim: { serf: { on: true } } }, /^SWIM_CONFIG_INVALID In `swim`: .*serf: unknown "on"/],
    [{ messaging: { drainTimeout: 1 } }, /^TRANSPORT_CONFIG_INVALID In `messaging`: .*"drainTimeoutMs"/],
    [{ balancer: { ejections: {} } }, /^BALANCER_CONFIG_INVALID In `balancer`: .*did you mean "ejection"/],
    [{ health: { intervalMs: 'often' } }, /^HEALTH_CONFIG_INVALID In `health`: .*a number \(it is "often"\)/],
    [
      { quorum: { heartbeat: 1 }, voters: [] },
      /^SWIM_QUORUM_CONFIG_INVALID In `quorum`: .*did you mean "heartbeatMs"/,
    ],
    [{ bind: 'db.internal:7000' }, /^SWIM_CONFIG_INVALID In `swim`: .*host must be an IP address/],
    [{ raft: { heartbeatMs: 0 } }, /^RAFT_CONFIG_INVALID In `raft`: .*heartbeatMs: must be at least 1/],
  ])('is rejected if its package finds it invalid: %j', (input, expected) => {
    expect(refusal(input)).toMatch(expected);
  });

  it('is kept if valid, and its data directory options are dropped without a data directory', () => {
    const input = {
      raft: { heartbeatMs: 20, wal: { segmentBytes: 1_000_000 } },
      swim: { preset: 'lan', keyring: { acceptRemote: true } },
      quorum: { shrink: true },
      voters: ['n1'],
      bind: 'localhost:0',
    };
    const { raft, swim, quorum } = checkSections(parseManagerConfig(input));
    expect([raft, swim, quorum]).toEqual([{ heartbeatMs: 20 }, input.swim, input.quorum]);
    const durable = checkSections(parseManagerConfig({ ...input, dataDir: 'data' }));
    expect(durable.raft).toEqual(input.raft);
  });

  it.each([
    ['raft', 'voters', ['x'], 'Move voters out of its section, to the setting `voters`.'],
    ['raft', 'dataDir', 'data', 'Move dataDir out of its section, to the setting `dataDir`.'],
    ['raft', 'groupId', 3, 'Delete groupId.'],
    ['swim', 'tags', { a: 'b' }, 'Move tags out of its section, to the setting `metadata`.'],
    ['messaging', 'relay', true, 'Move relay out of its section, to the setting `relay`.'],
  ])('refuses %s.%s, which the manager sets itself', (section, name, value, advice) => {
    const message = `In \`${section}\`: The manager sets ${name} itself.`;
    expect(() => checkSections(parseManagerConfig({ [section]: { [name]: value } }))).toThrow(
      expect.objectContaining({ code: 'MANAGER_CONFIG_INVALID', message, advice }),
    );
    expect(refusal({ [section]: { [name]: undefined } })).toBe('accepted');
    const option = /setting `(\w+)`/.exec(advice)?.[1];
    expect(refusal(option === undefined ? {} : { [option]: value })).toBe('accepted');
  });
});

describe('an object that the application provides', () => {
  const stateMachine = { restore: () => undefined, apply: () => undefined };
  const call = (): void => undefined;
  const database = { classify: call, read: call, encodeWrite: call, decodeResult: call };
  it.each([
    [{ database: {} }, 'create(database) must be an object with classify(), read()'],
    [{ database }, 'create(database.stateMachine) must be an object with restore(), apply() (it is null).'],
    [{ stateMachine: { restore: call } }, 'create(stateMachine) must be an object with restore(), apply()'],
    [
      { logger: call },
      'create(logger) must be an object with log(), or with debug(), info(), warn() and error() (it is a function).',
    ],
    [{ metrics: 5 }, 'create(metrics) must be an object with counter(), gauge(), histogram(), prometheus()'],
    [{ replicas: null }, 'create(replicas) must be an object with replicasOf() (it is null).'],
  ])('is rejected before anything is opened if it does not implement its interface: %j', (parts, message) => {
    const check = (): void => checkParts('create', parts);
    expect(check).toThrow(expect.objectContaining({ code: 'MANAGER_CONFIG_INVALID' }));
    expect(check).toThrow(message);
  });

  it('is accepted if it implements its interface, whatever else it has', () => {
    const parts = { database: { ...database, stateMachine }, logger: silentLogger, metrics: undefined };
    expect(() => checkParts('create', parts)).not.toThrow();
  });
});
