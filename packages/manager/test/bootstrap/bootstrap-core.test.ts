import { type Done, ClusterError } from '@cluster/core';
import { expect, it } from 'vitest';
import { BootstrapCore, type BootstrapOptions } from '../../src/bootstrap/bootstrap-core.ts';
import { BootstrapEngine } from '../../src/bootstrap/bootstrap-engine.ts';
import { changeBetween, type Observation, withChange } from '../../src/bootstrap/observation.ts';
import { reportOf } from '../../src/bootstrap/reports.ts';
import type { Peer } from '../../src/bootstrap/survey.ts';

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
    standAside: ignore,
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
