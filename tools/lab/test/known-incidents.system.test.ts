/**
 * Stages incidents whose cause is known, and compares the headline with the truth: the fault that was injected, and the writes that were
 * acknowledged. The oracle reads only the sentences and their times.
 */
import type { TraceEvent, TraceHeader, TraceRecord } from '@cluster/core';
import { describe, expect, test } from 'vitest';
import { headlineOf, mostSevere, sentenceOf } from '../src/page/run/incidents/headline.ts';
import type { Incident } from '../src/page/run/incidents/incident.ts';
import { incidentsOf } from '../src/page/run/incidents/incidents.ts';
import { placeOf } from '../src/page/run/incidents/place.ts';
import { mergeLogs } from '../src/page/run/merge-logs.ts';
import { Moments } from '../src/page/run/moments.ts';
import { RunLog } from '../src/page/run/run-log.ts';
import { hostsOf, suspicionsAt } from '../src/page/run/suspicions.ts';
import { databases, originMs, StagedCluster } from './staged-cluster.ts';

/** What the lab must show. Without it, the run is healthy and must have no headline. */
interface Truth {
  readonly headline: RegExp;
  /** The node, the Raft core and the machine at which stepping begins. */
  readonly place?: RegExp;
  /** Those that the ring shows as suspected or dead there. */
  readonly dead?: readonly string[];
}

interface Scenario {
  readonly nodes?: number;
  /** Default: the nodes start together, and then work until their shards are placed. */
  readonly start?: (cluster: StagedCluster) => Promise<void>;
  readonly stage: (cluster: StagedCluster) => Promise<Truth | void>;
}

const pattern = (text: string): RegExp => new RegExp(text);
const others = ({ names }: StagedCluster, name: string): string =>
  names.filter((one) => one !== name).join(', ');

function crash({ world }: StagedCluster, ...names: readonly string[]): void {
  for (const name of names) world.crash(name);
}

const cutOff = (cluster: StagedCluster, name: string): Truth => ({
  headline: pattern(
    `^${name} was cut off from ${others(cluster, name)} .* kept a leader\\), because of a network partition`,
  ),
  place: pattern(`^${name} raft:0 raft.role`),
});

const hot: Truth = { headline: /^shard-4 was hot .* until the trace ends/, place: /raft:4 raft.role/ };

const core: Readonly<Record<string, Scenario>> = {
  'a fresh start': { stage: (cluster) => cluster.work(5000) },
  'a fresh start in which the shards take long to be founded': {
    async start(cluster) {
      cluster.electionTimeoutMs = 8000;
      await cluster.start(...cluster.names);
      await cluster.work(40_000);
    },
    stage: (cluster) => cluster.work(5000),
  },
  'a lost majority of the main group': {
    async stage(cluster) {
      const [leader, follower, survivor] = await cluster.hostsOf('main');
      const dead = [leader, follower].toSorted();
      crash(cluster, ...dead);
      await cluster.work(20_000);
      const headline = `^${survivor} saw no quorum in the main group.*, because ${dead.join(', ')} refused connections`;
      return { headline: pattern(headline), place: pattern(`^${survivor} raft:0 raft.role`), dead };
    },
  },
  'a lost majority of one shard': {
    nodes: 5,
    async stage(cluster) {
      const all = await Promise.all(['shard-3', 'shard-4'].map((shard) => cluster.hostsOf(shard)));
      const pairs = all.flatMap((hosts, at) =>
        hosts.map((survivor) => ({ at, survivor, dead: hosts.filter((one) => one !== survivor).toSorted() })),
      );
      const groups = [...all, await cluster.hostsOf('main')];
      const only = pairs.find(
        ({ dead }) => groups.filter((hosts) => dead.every((one) => hosts.includes(one))).length === 1,
      );
      if (only === undefined) throw new Error('No two hosts cost only one shard its quorum.');
      const { at, survivor, dead } = only;
      crash(cluster, ...dead);
      await cluster.work(20_000);
      const hosts = dead.join(', ');
      const headline = `^shard-${3 + at} had no quorum without ${hosts} .*, because ${hosts} refused connections`;
      return { headline: pattern(headline), place: pattern(`^${survivor} raft:${3 + at} raft.role`), dead };
    },
  },
  'a missing replica': {
    async stage(cluster) {
      const [, follower] = await cluster.hostsOf('main');
      crash(cluster, follower);
      await cluster.work(20_000);
      return {
        headline: pattern(
          `^shard-3, shard-4 lacked a replica on ${follower} .*, because ${follower} refused connections`,
        ),
        place: pattern(`raft:3 raft.progress ${follower}$`),
        dead: [follower],
      };
    },
  },
  'a hot shard': { stage: (cluster) => cluster.work(20_000, 'shard-4').then(() => hot) },
  'a full disk': {
    async stage(cluster) {
      const [, node] = await cluster.hostsOf('main');
      cluster.world.perform({ type: 'diskFull', node, full: true });
      await cluster.work(15_000);
      return { headline: pattern(`lacked a replica on ${node} .*, because ${node} ran out of disk space`) };
    },
  },
  'an isolated follower': {
    async stage(cluster) {
      const [, follower] = await cluster.hostsOf('main');
      cluster.isolate(follower);
      await cluster.work(20_000);
      cluster.world.heal();
      await cluster.work(5000);
      return cutOff(cluster, follower);
    },
  },
  'an isolated leader': {
    async stage(cluster) {
      const [leader] = await cluster.hostsOf('main');
      cluster.isolate(leader);
      await cluster.work(20_000);
      cluster.world.heal();
      await cluster.work(5000);
      return cutOff(cluster, leader);
    },
  },
};

const neighbours: Readonly<Record<string, Scenario>> = {
  'nodes that start 15 s apart': {
    async start(cluster) {
      for (const name of cluster.names) await cluster.start(name).then(() => cluster.work(15_000));
    },
    stage: (cluster) => cluster.work(5000),
  },
  'a partition that leaves no majority': {
    async stage(cluster) {
      cluster.world.partition(cluster.names.map((name) => [name]));
      await cluster.work(20_000);
      cluster.world.heal();
      await cluster.work(5000);
      return {
        headline: /^the main group, shard-3, shard-4 had no quorum for [^,]*, because of a network partition/,
      };
    },
  },
  'a one-way partition': {
    async stage(cluster) {
      const [from, to] = await cluster.hostsOf('main');
      cluster.world.perform({ type: 'cut', from, to });
      await cluster.work(20_000);
      return { headline: pattern(`packets from ${from} to ${to} were lost`) };
    },
  },
  'a restart of each node in turn': {
    async stage(cluster) {
      for (const name of cluster.names) {
        await cluster.stop(name);
        await cluster.work(3000);
        await cluster.start(name);
        await cluster.work(8000);
      }
      return { headline: /^(?!.*(quorum|cut off)).*n3/ };
    },
  },
  'two voters that are isolated one after the other': {
    async stage(cluster) {
      cluster.isolate('n3');
      await cluster.work(20_000);
      cluster.isolate('n1');
      await cluster.work(20_000);
      return cutOff(cluster, 'n1');
    },
  },
  'a shard that is still hot after a partition has healed': {
    async stage(cluster) {
      cluster.isolate('n3');
      await cluster.work(20_000, 'shard-4');
      cluster.world.heal();
      await cluster.work(15_000, 'shard-4');
      return hot;
    },
  },
  'a crash soon after a partition has healed': {
    async stage(cluster) {
      cluster.isolate('n3');
      await cluster.work(20_000);
      cluster.world.heal();
      await cluster.work(5000);
      crash(cluster, 'n1');
      await cluster.work(15_000);
      return { headline: /lacked a replica on n1 .*, because n1 refused connections/ };
    },
  },
};

function open(traces: readonly (readonly TraceRecord[])[]): RunLog {
  const logs = traces.map(([header, ...records]) => {
    const log = new RunLog(header as TraceHeader);
    log.append(records as readonly TraceEvent[]);
    return log;
  });
  return mergeLogs(logs) ?? (logs[0] as RunLog);
}

/** What the acknowledged writes contradict in a sentence. */
function falsehoodsIn({ writes }: StagedCluster, log: RunLog, incident: Incident): readonly string[] {
  const sentence = sentenceOf(incident);
  const [fromMs, toMs] = [incident.fromMs, incident.toMs].map((ms) => ms + log.originMs - originMs) as [
    number,
    number,
  ];
  const tookWrites = (database: string, sinceMs = fromMs): boolean =>
    writes.some((one) => one.database === database && one.sentMs >= sinceMs && one.acknowledgedMs <= toMs);
  const named = (list = ''): readonly string[] =>
    Object.keys(databases).filter((name) => list.includes(name));
  const [, seconds, group = 'data'] =
    /after ([\d.]+) s without one(?: \(Raft group: (.*?)\))?/.exec(sentence) ?? [];
  const elected = seconds === undefined ? [] : named(group.replace('data', 'main').replace(' ', '-'));
  return [
    ...named(/^(.*) had no quorum/.exec(sentence)?.[1]).filter((name) => tookWrites(name)),
    ...elected.filter((name) => tookWrites(name, toMs - 1000 * Number(seconds))),
    ...named(/\((.*) kept a leader/.exec(sentence)?.[1]).filter((name) => !tookWrites(name)),
  ].map((name) => `${name} in the traces of ${log.nodes.join()}: ${sentence}`);
}

const headlineIn = (log: RunLog): Incident | undefined => headlineOf(mostSevere(incidentsOf(log)));

function expectNoHeadline(logs: readonly RunLog[]): void {
  expect(logs.flatMap((log) => headlineIn(log) ?? []).map(sentenceOf)).toEqual([]);
}

async function expectTruth(seed: number, { nodes = 3, start, stage }: Scenario): Promise<void> {
  const cluster = new StagedCluster(seed, nodes);
  await (start?.(cluster) ??
    cluster.start(...cluster.names).then(() => cluster.work(nodes > 3 ? 35_000 : 10_000)));
  const truth = await stage(cluster);
  expect(new Set(cluster.writes.map(({ database }) => database)).size).toBe(3);

  const traces = cluster.traces();
  // A click makes any incident the headline, and a user may open the trace of any one node.
  const [log, ...parts] = [open(traces), ...traces.map((trace) => open([trace]))];
  const falsehoods = [log, ...parts].flatMap((one) =>
    incidentsOf(one).flatMap((incident) => falsehoodsIn(cluster, one, incident)),
  );
  expect(falsehoods).toEqual([]);
  if (truth === undefined) return expectNoHeadline([log, ...parts]);

  const headline = headlineIn(log);
  expect(headline && sentenceOf(headline)).toMatch(truth.headline);
  const { index, machine } = placeOf(log, headline as Incident);
  const [node = '', moment] = [log.steps[index]?.node, new Moments(log).after(index)];
  const shown = moment.nodes.get(node)?.machines.get(machine ?? '');
  expect(`${node} ${shown?.core} ${shown?.machine} ${shown?.instance}`).toMatch(truth.place ?? /^n\d /);
  const dead = hostsOf(log).filter((host) => suspicionsAt(moment).has(host));
  expect(truth.dead && dead).toEqual(truth.dead);
}

describe('the headline names the cause, and invents no outage', { timeout: 120_000 }, () => {
  test.each(Object.entries(core))('%s', (_, scenario) => expectTruth(1, scenario));
  describe.each([2, 3, 4])('with seed %i', { tags: 'night' }, (seed) => {
    test.each(Object.entries({ ...core, ...neighbours }))('%s', (_, scenario) => expectTruth(seed, scenario));
  });
});
