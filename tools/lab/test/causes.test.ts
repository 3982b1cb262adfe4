/** From a failure to the fault that caused it, and back. */
import type { TraceHeader, TraceRecord, TraceStep } from '@cluster/core';
import { notableOf } from '@cluster/core/internal';
import type { Fault } from '@cluster/sim';
import * as lab from '@cluster/worlds/lab';
import { describe, expect, test } from 'vitest';
import { causesOf, type Place } from '../src/page/run/causes/causes.ts';
import { Director } from '../src/page/run/director.ts';
import { mergeLogs } from '../src/page/run/merge-logs.ts';
import { RunLog } from '../src/page/run/run-log.ts';
import { titleOf } from '../src/page/run/titles.ts';
import { direct, scenarios } from '../src/page/scenarios.ts';
import { useSimulator } from '../src/page/simulator.ts';
import { type Draft, logOf, stall } from './drafts.ts';
import { recordCluster } from './live-cluster.ts';
import { failureOf } from './scenario-failures.ts';

useSimulator(lab);

const seeds = [1, 2, 3];
const chainOf = (log: RunLog, index: number): Place[] => [index, ...causesOf(log).chainOf(index)];
const rootOf = (log: RunLog, index: number): Place => chainOf(log, index).at(-1) as Place;
const nameOf = (log: RunLog, place: Place): string =>
  typeof place === 'number' ? `${log.steps[place]?.node} ${titleOf(log, place)}`.trim() : 'message';
const stepsWhere = (log: RunLog, holds: (step: TraceStep) => boolean, from = 0): number[] =>
  log.steps.flatMap((step, at) => (at >= from && holds(step) ? [at] : []));
const wins = ({ machines }: TraceStep): boolean =>
  machines.some(({ from, to }) => from === 'candidate' && to.startsWith('leader'));
const is = (what: string) => (step: TraceStep) => notableOf(step)?.what === what;

/** @returns the step of the fault. */
function inject(director: Director, fault: Fault): number {
  const index = director.run.log.length;
  director.do(fault);
  return index;
}

const isolation = ({ nodes }: Director, node: string): Fault => ({
  type: 'partition',
  sides: [[node], nodes.filter((other) => other !== node)],
});

function elected(seed: number): { director: Director; log: RunLog; leader: string; followers: string[] } {
  const director = new Director('', { world: 'raft', seed, nodes: 5 });
  director.until(() => director.leader !== undefined);
  director.pass(200);
  const leader = director.leader ?? '';
  return {
    director,
    log: director.run.log,
    leader,
    followers: director.nodes.filter((node) => node !== leader),
  };
}

/** @returns the step in which a node other than `old` has become the leader. */
function replace(director: Director, old: string): number {
  director.until(() => director.with('leader').some((node) => node !== old));
  return stepsWhere(director.run.log, wins).at(-1) ?? -1;
}

describe.each(seeds)('Raft with seed %i', (seed) => {
  test.each(['crash', 'stop', 'pause', 'isolate', 'deafen'] as const)('%s is found among decoys', (type) => {
    const { director, log, leader, followers } = elected(seed);
    const [a = '', b = '', c = '', d = ''] = followers;
    director.do({ type: 'cut', from: leader, to: a }, { type: 'pause', node: leader });
    director.pass(60);
    director.do({ type: 'heal' }, { type: 'resume', node: leader });
    director.do({ type: 'crash', node: b }, { type: 'slow', node: c, meanMs: 1 });
    director.pass(200);
    const from = log.length;
    if (type === 'deafen')
      director.do(...[a, c].map((node) => ({ type: 'cut', from: node, to: leader }) as const));
    else director.do(type === 'isolate' ? isolation(director, leader) : { type, node: leader });
    const faults = stepsWhere(log, ({ node }) => node === '', from);
    director.pass(20);
    director.do({ type: 'slow', node: d, meanMs: 1 });
    expect(faults).toContain(rootOf(log, replace(director, leader)));
  });

  test('each election leads to its own fault, and the first one to the start', () => {
    const { director, log, leader } = elected(seed);
    const first = inject(director, isolation(director, leader));
    const second = log.steps[replace(director, leader)]?.node ?? '';
    director.do({ type: 'heal' });
    director.pass(800);
    const crash = inject(director, { type: 'crash', node: second });
    replace(director, second);
    const [start = -1, ...roots] = stepsWhere(log, wins).map((at) => rootOf(log, at));
    expect(nameOf(log, start)).toMatch(/^n\d start$/);
    expect(roots).toEqual([first, crash]);
  });

  test('a leader that restarts immediately has still caused the election', () => {
    const { director, log, leader } = elected(seed);
    const crash = inject(director, { type: 'crash', node: leader });
    director.do({ type: 'restart', node: leader });
    director.until(() => stepsWhere(log, wins, crash).length > 0);
    expect(rootOf(log, stepsWhere(log, wins, crash)[0] ?? -1)).toBe(crash);
  });
});

test('a follower that is down from the beginning has not caused the first election', () => {
  const director = new Director('', { world: 'raft', seed: 1, nodes: 5 });
  director.do({ type: 'crash', node: 'n5' });
  const { log } = director.run;
  expect(nameOf(log, rootOf(log, replace(director, '')))).toMatch(/^n\d start$/);
});

test('the chain passes through the lost heartbeat, and the effects lead the other way', () => {
  const { director, log, leader } = elected(1);
  const fault = inject(director, isolation(director, leader));
  const won = replace(director, leader);
  const chain = chainOf(log, won);
  expect(nameOf(log, chain.at(-3) ?? -1)).toMatch(/election timeout$/);
  expect(chain.at(-2)).toMatchObject({ from: leader, fates: [{ fate: 'cutOff' }] });
  const causes = causesOf(log);
  for (const [at, place] of chain.slice(1).entries()) expect(causes.effectsOf(place)).toContain(chain[at]);
  expect(causes.related(won).past).toContain(fault);
  expect(causes.related(fault).future).toContain(won);
});

describe.each(seeds)('SWIM with seed %i', (seed) => {
  test.each(['crash', 'pause', 'isolate'] as const)('%s is the cause of every suspicion', (type) => {
    const director = new Director('', { world: 'swim', seed, nodes: 5 });
    const { log } = director.run;
    director.pass(1000);
    director.do({ type: 'pause', node: 'n1' });
    director.pass(400);
    director.do({ type: 'resume', node: 'n1' });
    director.pass(1500);
    director.do({ type: 'cut', from: 'n2', to: 'n3' });
    const fault = inject(director, type === 'isolate' ? isolation(director, 'n1') : { type, node: 'n1' });
    director.pass(2000);
    const isOfN1 = (step: TraceStep): boolean =>
      notableOf(step)?.kind === 'suspicion' && notableOf(step)?.subject === 'n1';
    const suspicions = stepsWhere(log, isOfN1, fault);
    expect(suspicions.length).toBeGreaterThan(4);
    expect(new Set(suspicions.map((at) => rootOf(log, at)))).toEqual(new Set([fault]));
  });

  test('a later probe does not lead to a pause that is over', () => {
    const director = new Director('', { world: 'swim', seed, nodes: 5 });
    const { log } = director.run;
    director.pass(1000);
    director.do({ type: 'pause', node: 'n1' });
    director.pass(900);
    director.do({ type: 'resume', node: 'n1' });
    director.pass(1500);
    const from = log.length;
    director.pass(500);
    const probes = stepsWhere(log, ({ input }) => JSON.stringify(input).includes('restOfPeriod'), from);
    expect(probes.length).toBeGreaterThan(4);
    for (const at of probes) expect(nameOf(log, rootOf(log, at))).not.toMatch(/pause/);
  });
});

test.each([{ do: 'drop' }, { do: 'delay', delayMs: 1000 }] as const)(
  'a timeout leads to the $do of one ping',
  (how) => {
    const director = new Director('', { world: 'swim', seed: 1, nodes: 5 });
    const { log } = director.run;
    director.pass(1500);
    const before = log.messages.length;
    director.until(() => log.messages.length > before && log.messages.at(-1)?.about === 'ping');
    const ping = log.messages.at(-1);
    const fault = inject(director, { type: 'message', id: ping?.id ?? 0, ...how });
    director.pass(200);
    const [timeout = -1] = stepsWhere(
      log,
      ({ input }) => JSON.stringify(input).includes('pingTimeout'),
      fault,
    );
    expect(chainOf(log, timeout)).toEqual([timeout, ping, fault]);
  },
);

describe.each(['crash', 'isolate'] as const)('%s', (type) => {
  test.each([
    ['transport', 'connection lost'],
    ['transport', 'connection failed'],
    ['manager', 'node lease revoked'],
    ['transactions', 'node lease revoked'],
    ['sessions', 'node lease revoked'],
    ['leases', 'node lease revoked'],
    ['restarts', 'node lease lapsed'],
  ])('in the world %s, "%s" leads to the fault', (world, what) => {
    const director = new Director('', { world, seed: 1, nodes: 5 });
    const { log } = director.run;
    director.pass(1500);
    const fault = inject(director, type === 'crash' ? { type, node: 'n1' } : isolation(director, 'n1'));
    director.until(() => log.steps.slice(fault).some(is(what)));
    expect(rootOf(log, stepsWhere(log, is(what), fault)[0] ?? -1)).toBe(fault);
  });
});

test.each(scenarios)('in "$name", the chain from the failure reaches the injected fault', (scenario) => {
  const run = direct(scenario);
  run.advance(run.playsUntilMs + 1500);
  const { failure, root } = failureOf(scenario.name);
  expect(nameOf(run.log, rootOf(run.log, failure(run.log)))).toMatch(root);
});

describe('real nodes', () => {
  function merged(traces: Iterable<readonly TraceRecord[]>): RunLog {
    const logs = Array.from(traces, ([header, ...records]) => {
      const log = new RunLog(header as TraceHeader);
      log.append(records.filter((record) => record.kind !== 'header'));
      return log;
    });
    return mergeLogs(logs) as RunLog;
  }

  test("a kill leads to the end of the leader's trace or, without that trace, to the lost connection", async () => {
    const { traces, leader } = await recordCluster();
    const all = merged(traces.values());
    const survivors = merged([...traces].filter(([name]) => name !== leader).map(([, trace]) => trace));
    for (const failure of [wins, is('member declared dead')]) {
      const root = (log: RunLog): TraceStep | undefined =>
        log.steps[rootOf(log, stepsWhere(log, failure).at(-1) ?? -1) as number];
      expect(root(all)).toMatchObject({ node: leader, input: { type: 'SILENT' } });
      expect(notableOf(root(survivors) as TraceStep)).toMatchObject({
        what: 'connection lost',
        subject: leader,
      });
    }
  });

  const heartbeat = (ms: number): Draft => [
    ms,
    'b',
    'raft:0',
    { type: 'MESSAGE', from: 'a', message: { type: 'append' } },
    { view: { leader: 'a' } },
  ];
  const timeout = (ms: number): Draft => [
    ms,
    'b',
    'raft:0',
    { type: 'TIMER', timer: 'role/xstate.after.electionTimeout.raft.role.follower' },
    { view: { leader: null }, effects: [{ type: 'send' }] },
  ];
  const leads = (ms: number): Draft => [ms, 'a', 'raft:0', { type: 'TICK' }, { view: { leader: 'a' } }];
  const timeoutIn = (log: RunLog): number => log.steps.findIndex(({ input }) => input.type === 'TIMER');

  test("an election leads to the leader's stall", () => {
    const log = logOf(leads(0), heartbeat(10), ...stall(20, 'a', 800), timeout(500), leads(830));
    expect(chainOf(log, timeoutIn(log)).map((place) => nameOf(log, place))).toEqual([
      'b election timeout',
      'a stalls for 0.8 s',
    ]);
  });

  test('without evidence, the chain ends at the timeout, and not at an earlier stall', () => {
    const log = logOf(leads(0), ...stall(20, 'a', 100), heartbeat(300), timeout(800), leads(830));
    expect(causesOf(log).explain(timeoutIn(log))).toEqual({
      cause: -1,
      why: 'No heartbeat arrived from the leader a.',
    });
  });

  test.each(['a', 'b'])('a brief stall of %s during a long wait is not its cause', (node) => {
    const log = logOf(leads(0), heartbeat(10), ...stall(680, node, 110), timeout(800), leads(830));
    expect(causesOf(log).causeOf(timeoutIn(log))).toBe(-1);
  });

  test.each([
    { stallsAtMs: 100, cause: 'b closed' },
    { stallsAtMs: 15, cause: 'b stalls for 0.6 s' },
  ])(
    'of a lost connection and a stall at $stallsAtMs ms, the earlier is the cause',
    ({ stallsAtMs, cause }) => {
      const effects = [{ type: 'peerDown', peer: 'a', refusal: { code: 'TRANSPORT_CONNECTION_LOST' } }];
      const closed: Draft = [20, 'b', 'transport', { type: 'CLOSED' }, { effects }];
      const log = logOf(heartbeat(10), closed, ...stall(stallsAtMs, 'b', 600), timeout(800));
      expect(nameOf(log, rootOf(log, timeoutIn(log)))).toBe(cause);
    },
  );

  test('without the trace of the voter, a vote leads to its request', () => {
    const request = (ms: number, term: number, pre: boolean): Draft => [
      ms,
      'b',
      'raft:0',
      { type: 'TICK' },
      { effects: [{ type: 'send', to: 'c', message: { type: 'voteRequest', term, pre } }] },
    ];
    const vote = { type: 'MESSAGE', from: 'c', message: { type: 'voteResponse', term: 2, pre: false } };
    const log = logOf(request(0, 2, false), request(10, 3, false), request(20, 2, true), [
      30,
      'b',
      'raft:0',
      vote,
    ]);
    expect(chainOf(log, 3)).toEqual([3, 0]);
    expect(causesOf(log).effectsOf(0)).toEqual([3]);
  });
});
