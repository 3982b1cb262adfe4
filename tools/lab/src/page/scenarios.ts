/** Prepared runs that each show a typical situation. */
import type { LabSpec } from '@cluster/worlds/lab';
import { Director } from './run/director.ts';
import type { OpenRun } from './run/open-run.ts';

export interface Scenario {
  readonly name: string;
  readonly says: string;
  readonly spec: LabSpec;
  /** Leads the run to what it is to show. @returns false when that did not happen with this seed: the next seed may show it. */
  readonly play: (director: Director) => boolean;
}

const othersOf = ({ nodes }: Director, ...without: readonly string[]): readonly string[] =>
  nodes.filter((node) => !without.includes(node));

/** Waits until there is a leader, and returns it. */
const awaitLeader = (director: Director): string => {
  director.until(() => director.leader !== undefined);
  director.chapter(`${director.leader} elected`);
  return director.leader ?? '';
};

const restartEach = (director: Director): boolean => {
  const leader = awaitLeader(director);
  // The leader is last, so that the leader changes only once.
  for (const node of [...othersOf(director, leader), leader]) {
    director.pass(300);
    director.do({ type: 'stop', node });
    director.pass(200);
    director.do({ type: 'restart', node });
    if (!director.until(() => director.leader !== undefined && director.with('up').length === 0))
      return false;
  }
  return true;
};

/** Every event of the node takes this much longer. */
const slowDown = { type: 'slow', node: 'n3', meanMs: 40 } as const;

const seedsTriedMax = 20;
/** How long a scenario continues after the event that it demonstrates. */
const afterwardsMs = 300;

/** Plays the scenario with the first seed that shows it. */
export function direct({ name, spec, play }: Scenario): OpenRun {
  for (let tries = 0; ; tries++) {
    const director = new Director(name, { ...spec, seed: spec.seed + tries });
    if (!play(director) && tries < seedsTriedMax) continue;
    director.run.playsUntilMs = director.nowMs + afterwardsMs;
    return director.run;
  }
}

export const scenarios: readonly Scenario[] = [
  {
    name: 'An election',
    says: 'Five nodes start. One wins the leader election and replicates its log.',
    spec: { world: 'raft', seed: 1, nodes: 5 },
    play: (director) => awaitLeader(director) !== '',
  },
  {
    name: 'A split vote',
    says: 'The leader crashes, and two followers that cannot reach each other become candidates in the same term.',
    spec: { world: 'raft', seed: 4, nodes: 5 },
    play(director) {
      const leader = awaitLeader(director);
      director.pass(200);
      const [one = '', other = ''] = othersOf(director, leader);
      // Two pre-candidates that hear each other break their tie. With long delays, the other voters grant both pre-votes.
      director.do(
        { type: 'cut', from: one, to: other },
        { type: 'cut', from: other, to: one },
        { type: 'network', options: { delayMinMs: 90, delayMeanMs: 90 } },
        { type: 'crash', node: leader },
      );
      return director.until(() => director.with('candidate').length > 1, 3000);
    },
  },
  {
    name: 'A stale leader',
    says: 'The leader is partitioned into a minority. It commits nothing more, and steps down.',
    spec: { world: 'raft', seed: 2, nodes: 5 },
    play(director) {
      const leader = awaitLeader(director);
      director.pass(200);
      const [friend = ''] = othersOf(director, leader);
      const stale = [leader, friend];
      director.do({ type: 'partition', sides: [stale, othersOf(director, ...stale)] });
      const isReplaced = director.until(() => director.with('leader').some((node) => !stale.includes(node)));
      director.pass(600);
      director.do({ type: 'heal' });
      return isReplaced;
    },
  },
  {
    name: 'An asymmetric cut',
    says: 'The link from the leader to one follower is cut. Pre-vote keeps that follower from disrupting the cluster.',
    spec: { world: 'raft', seed: 3, nodes: 5 },
    play(director) {
      const leader = awaitLeader(director);
      director.pass(200);
      const [deaf = ''] = othersOf(director, leader);
      director.do({ type: 'cut', from: leader, to: deaf });
      const isAsking = director.until(() => director.with('preCandidate').includes(deaf));
      director.pass(700);
      director.do({ type: 'heal' });
      return isAsking;
    },
  },
  {
    name: 'A rolling restart',
    says: 'The nodes restart one at a time, the leader last. Writes continue.',
    spec: { world: 'raft', seed: 5, nodes: 3 },
    play: restartEach,
  },
  {
    name: 'A flapping member',
    says: 'One member is paused repeatedly. Its peers suspect it, and it refutes each suspicion.',
    spec: { world: 'swim', seed: 1, nodes: 5 },
    play(director) {
      director.pass(1500);
      const [node = ''] = director.nodes;
      for (let times = 0; times < 3; times++) {
        director.do({ type: 'pause', node });
        director.pass(900);
        director.do({ type: 'resume', node });
        director.pass(900);
      }
      return true;
    },
  },
  {
    name: 'Herding on a slow node',
    says: 'Queries are routed round-robin. One node becomes slow, and its queue grows.',
    spec: { world: 'balancer', seed: 1, nodes: 5, mutant: 'queuesIgnored' },
    play(director) {
      director.pass(600);
      director.do(slowDown);
      return director.until(() => director.figure(slowDown.node, 'waiting') > 20);
    },
  },
  {
    name: 'A slow node is avoided',
    says: 'The same with the adaptive strategy: queries go to the other nodes until the slow one recovers.',
    spec: { world: 'balancer', seed: 1, nodes: 5 },
    play(director) {
      director.pass(600);
      director.do(slowDown);
      const isCrowded = director.until(() => director.figure(slowDown.node, 'waiting') > 10, 2500);
      director.do({ ...slowDown, meanMs: 0 });
      director.pass(1000);
      return !isCrowded;
    },
  },
  {
    name: 'A coordinator dies',
    says: 'Every participant has voted yes. The coordinator crashes before its decision is recorded.',
    spec: { world: 'transactions', seed: 1, nodes: 6 },
    play(director) {
      let node: string | undefined;
      director.until(
        () => (node = director.nodeWhere('transactions.coordinator', 'deciding')) !== undefined,
        20_000,
      );
      if (node === undefined) return false;
      director.do({ type: 'crash', node });
      director.pass(2000);
      director.do({ type: 'restart', node });
      return true;
    },
  },
];
