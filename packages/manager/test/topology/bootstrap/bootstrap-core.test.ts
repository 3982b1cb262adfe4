import { type Done, ClusterError } from '@cluster/core';
import { ManualClock } from '@cluster/sim/testing';
import { expect, it } from 'vitest';
import { BootstrapCore, type BootstrapOptions } from '../../../src/topology/bootstrap/bootstrap-core.ts';
import { BootstrapEngine } from '../../../src/topology/bootstrap/bootstrap-engine.ts';
import { changeBetween, type Observation, withChange } from '../../../src/topology/bootstrap/observation.ts';
import { reportOf } from '../../../src/topology/bootstrap/reports.ts';
import type { LocalLog, Peer } from '../../../src/topology/bootstrap/survey.ts';

const options: BootstrapOptions = {
  nodeId: 'b',
  settings: { hasVoterList: false, mayPropose: false, expect: 0, isStored: true },
  timings: { settleMs: 250, discoveryMs: 5000, pollMs: 1000 },
  mustDiscover: false,
  isNew: true,
  knownPeers: [],
  stored: { holders: [], fencedBy: [], term: 0 },
};
const peer = (id: string): Peer => ({
  id,
  state: 'alive',
  claim: { type: 'waiting' },
  expect: 0,
  incarnation: 0,
});
const blankLog: LocalLog = {
  id: null,
  standing: 'none',
  voters: [],
  learners: [],
  term: 0,
  hasLeader: false,
  isBlank: true,
  content: 'none',
  isReplica: false,
  fewestVoters: 0,
};
const seeing = (peers: readonly Peer[]): Observation => ({
  log: null,
  peers,
  hasJoined: true,
  hasAskedSeeds: true,
  isAlone: false,
  isJoining: false,
});

/** A node that `a` has asked for a promise, with its writes in flight. */
function askedForPromise() {
  const [writes, promises]: [Done<void>[], boolean[]] = [[], []];
  const ignore = (): void => undefined;
  const engine = new BootstrapEngine({
    ...options,
    clock: { nowMs: () => 0, setTimer: () => ({ cancel: ignore }) },
    peers: () => [peer('a')],
    log: () => null,
    hasJoined: () => true,
    hasAskedSeeds: () => true,
    isAlone: () => false,
    isJoining: () => false,
    isAwaited: () => false,
    store: (_state, done) => void writes.push(done),
    announce: ignore,
    request: ignore,
    replaceLog: ignore,
    announceStartOver: ignore,
    becomeNonMember: ignore,
    onSurveyed: ignore,
    onBug: (error) => expect.unreachable(String(error)),
  });
  const report = reportOf(new BootstrapCore({ ...options, nodeId: 'a' }, seeing([])).data);
  const ask = (): void =>
    engine.respond(
      { report, participants: ['b'] },
      (outcome) => outcome.ok && promises.push(outcome.value.isPromised),
    );
  engine.start();
  ask();
  return { engine, writes, promises, ask };
}

it('sends a promise only once it is stored', () => {
  const { writes, promises } = askedForPromise();
  expect(promises).toEqual([]);
  writes[0]?.({ ok: true, value: undefined });
  expect(promises).toEqual([true]);
});

it('refuses a promise that it cannot store, and writes again for the next request', () => {
  const { writes, promises, ask } = askedForPromise();
  const error = new ClusterError({
    code: 'DISK_FULL',
    fault: 'environment',
    message: 'Full.',
    advice: 'None.',
  });
  writes[0]?.({ ok: false, error });
  ask();
  expect(promises).toEqual([false]);
  writes[1]?.({ ok: true, value: undefined });
  expect(promises).toEqual([false, true]);
});

it('refuses pending and later requests once it has stopped', () => {
  const { engine, writes, promises, ask } = askedForPromise();
  engine.stop();
  writes[0]?.({ ok: true, value: undefined });
  ask();
  expect(promises).toEqual([false, false]);
});

it('records only the changed peers of a large cluster, and keeps their order', () => {
  const peers = Array.from({ length: 1000 }, (_, at) => peer(`n${at}`));
  const dead: Peer = { ...peer('n500'), state: 'dead' };
  const after = seeing([peer('n999'), ...peers.with(500, dead).slice(1, 999), peer('new')]);
  const change = changeBetween(seeing(peers), after);
  expect(change).toEqual({ peers: [[999, 1000], [1, 500], dead, [501, 999], peer('new')] });
  expect(withChange(seeing(peers), change)).toEqual(after);
  expect(changeBetween(after, structuredClone(after))).toEqual({});
});

/** The proposer of a large cluster, just before its settle time ends, with a survey that is postponed. */
async function aboutToPropose() {
  const clock = new ManualClock();
  const ignore = (): void => undefined;
  const world = { peers: Array.from({ length: 100 }, (_, at) => peer(`c${at}`)), surveys: 0, asked: 0 };
  const engine = new BootstrapEngine({
    ...options,
    settings: { ...options.settings, mayPropose: true },
    clock,
    peers: () => (world.surveys++, world.peers),
    log: () => blankLog,
    hasJoined: () => true,
    hasAskedSeeds: () => true,
    isAlone: () => false,
    isJoining: () => false,
    isAwaited: () => false,
    store: (_state, done) => done({ ok: true, value: undefined }),
    announce: ignore,
    request: (_to, { participants }) => void (world.asked += Number(participants !== undefined)),
    replaceLog: ignore,
    announceStartOver: ignore,
    becomeNonMember: ignore,
    onSurveyed: ignore,
    onBug: (error) => expect.unreachable(String(error)),
  });
  engine.start();
  await clock.advance(1900);
  expect(engine.state).toBe('waiting.settling');
  engine.membersChanged();
  return { clock, engine, world };
}

it('surveys a large cluster once for a burst of changes', async () => {
  const { clock, engine, world } = await aboutToPropose();
  const before = world.surveys;
  for (let change = 0; change < 200; change++) engine.membersChanged();
  expect(world.surveys).toBe(before);
  await clock.advance(200);
  expect(world.asked).toBe(100);
});

it('does not propose on an observation that a postponed survey would have changed', async () => {
  const { clock, engine, world } = await aboutToPropose();
  world.peers = [...world.peers, { ...peer('holder'), claim: { type: 'kept', log: 'ab', isStored: true } }];
  engine.membersChanged();
  expect(engine.state).toBe('waiting.settling');
  await clock.advance(200);
  expect([engine.state, world.asked]).toEqual(['waiting.following', 0]);
});
