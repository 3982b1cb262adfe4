/**
 * How a cluster of managers scales: all managers start simultaneously, in a few processes, as after a power cut. For each size it
 * reports the time until membership converges, the cost of an idle node, broadcast performance, and the time until all detect a
 * death. A second start, with `voters: { expect: 3 }`, measures the time until every manager has completed a write, a lock, a
 * session call and a transaction.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { freePorts } from '@cluster/programs';
import { Credentials } from '@cluster/programs/cluster';
import { machine } from '../machine.ts';
import type { Say } from '../measure.ts';
import { callAll, killAll, profiled, type Remote, totalOf } from '../process/remote.ts';
import { usageOf } from '../process/usage.ts';
import { Workplace } from '../process/workplace.ts';
import { type BenchResult, type BenchRow, combined, type Measured, plainRow } from '../result.ts';
import { sum } from '../statistics.ts';
import type { BroadcastFigures, ManagerOrder, ManagersView } from './manager-program.ts';

export interface ClusterBenchOptions {
  /** Number of managers in each cluster. */
  readonly sizes: readonly number[];
  /** Processes that the managers share; the one that is killed has an extra process to itself. */
  readonly processes: number;
  /** Duration of the idle phase. */
  readonly idleSeconds: number;
  readonly broadcastBytes: readonly number[];
  /** Path for a CPU profile of one process, from its start until membership converges. Absent: no profile. */
  readonly profile?: string;
}

export const clusterDefaults: ClusterBenchOptions = {
  sizes: [10, 30, 100],
  processes: 5,
  idleSeconds: 30,
  broadcastBytes: [1024, 10 * 1024 * 1024],
};
export const clusterQuick: ClusterBenchOptions = {
  sizes: [5],
  processes: 2,
  idleSeconds: 2,
  broadcastBytes: [1024],
};

const host = '127.0.0.1';
const seedCount = 3;
const giveUpMs = 120_000;
const settleMs = 5000;

/** The results for one size, with its first errors. */
interface Part extends Measured {
  readonly errors: readonly string[];
}

export function benchCluster(options: ClusterBenchOptions, say: Say): Promise<BenchResult> {
  return Workplace.use(async (place) => {
    const { node } = await place.bundle({ node: 'cluster/manager-program.ts' });
    const parts: Part[] = [];
    for (const size of options.sizes) {
      parts.push(await measure(place, node, size, options, say));
      parts.push(await measureFirstCalls(place, node, size, options, say));
    }
    return {
      name: 'cluster',
      config: { ...options, machine: machine() },
      ...combined(parts),
      notes: parts.flatMap(({ errors }) => errors.slice(0, 3)),
    };
  });
}

async function measure(
  place: Workplace,
  program: string,
  size: number,
  { processes, idleSeconds, broadcastBytes, profile }: ClusterBenchOptions,
  say: Say,
): Promise<Part> {
  const orders = await ordersOf(size);
  // The last one dies alone.
  const groups = [...chunks(orders.slice(0, -1), processes), orders.slice(-1)];
  const remotes = groups.map((_, i) => place.start(`managers ${i}`, program, { nodeFlags: ['--expose-gc'] }));
  const [victim, survivors] = [remotes.at(-1) as Remote, remotes.slice(0, -1)];
  // Loaded before the clock starts.
  await callAll(remotes, 'cpuUs');

  say(`${size} managers start`);
  const voters = orders.slice(0, seedCount).map(({ nodeId }) => nodeId);
  const everyone = remotes.map(({ pid }) => pid);
  const loaded = await usageOf(everyone);
  // Not the first process: its managers hold the data.
  const [started, startMs] = await profiled(
    remotes.slice(1, 2),
    profile,
    `cluster-start-${size}`,
    async () => {
      const startedMs = performance.now();
      const starting = Promise.all(remotes.map((remote, i) => remote.call('start', [voters, groups[i]])));
      return [starting, await until(remotes, startedMs, (views) => allSee(views, size))] as const;
    },
  );
  const startCpuMs = (await usageOf(everyone)).cpuMs - loaded.cpuMs;
  await started;
  say(`${size} managers see one another after ${startMs === null ? 'never' : `${Math.round(startMs)} ms`}`);
  await sleep(settleMs);
  const settled = await look(remotes);
  const suspicions = sum(settled.map((view) => view.suspicions));
  const joinsFailed = settled.flatMap((view) => view.joinsFailed);

  const pids = survivors.map(({ pid }) => pid);
  const before = await usageOf(pids);
  await sleep(idleSeconds * 1000);
  const after = await usageOf(pids);
  const cpuShare = (after.cpuMs - before.cpuMs) / (idleSeconds * 1000) / (size - 1);
  const connections = await totalOf(remotes, 'connections');
  const residentBytes = await totalOf(survivors, 'settledBytes');

  const broadcasts: (BroadcastFigures & { readonly bytes: number })[] = [];
  for (const bytes of broadcastBytes) {
    say(`${size} managers: a broadcast of ${bytes} bytes`);
    const order = { from: orders[0]?.nodeId, bytes };
    broadcasts.push({ bytes, ...(await (remotes[0] as Remote).call<BroadcastFigures>('broadcast', order)) });
  }

  const countDeaths = async (): Promise<number> => sum((await look(survivors)).map(({ deaths }) => deaths));
  const deathsBefore = await countDeaths();
  const killedMs = performance.now();
  await victim.kill();
  const deathMs = await until(survivors, killedMs, (views) => allSee(views, size - 1));
  const deaths = (await countDeaths()) - deathsBefore;
  await killAll(survivors);

  const row = (what: string, unit: string, ours: number | null): BenchRow =>
    plainRow(`${size} managers: ${what}`, unit, ours ?? giveUpMs);
  return {
    rows: [
      row('simultaneous start until convergence', 'ms', startMs),
      row('CPU time for that, per node', 'ms', startCpuMs / size),
      row('connections per idle node', 'connections', connections / size),
      row('CPU per idle node', 'percent of a core', cpuShare * 100),
      row('memory of a node', 'MiB', residentBytes / 2 ** 20 / (size - 1)),
      ...broadcasts.flatMap(({ bytes, tookMs, stoodMs }) => [
        row(`a broadcast of ${bytes} bytes`, 'ms', tookMs),
        row(`event loop stall at the sender`, 'ms', stoodMs),
      ]),
      row('failure detected by all', 'ms', deathMs),
    ],
    expectations: [
      { what: `of ${size} managers, membership converges`, held: startMs !== null },
      {
        what: `of ${size} managers no join fails (${joinsFailed.length} did)`,
        held: joinsFailed.length === 0,
      },
      { what: `of ${size} managers nobody is suspected (${suspicions} were)`, held: suspicions === 0 },
      {
        what: `${size} managers get every broadcast`,
        held: broadcasts.every(({ delivered, failed }) => delivered === size - 1 && failed === 0),
      },
      {
        what: `of ${size} managers all detect the killed one, and no other is declared dead`,
        held: deathMs !== null && deaths <= size - 1,
      },
    ],
    errors: joinsFailed,
  };
}

async function measureFirstCalls(
  place: Workplace,
  program: string,
  size: number,
  { processes }: ClusterBenchOptions,
  say: Say,
): Promise<Part> {
  const orders = await ordersOf(size);
  const { seeds = [] } = orders.at(-1) ?? {};
  const managers = orders.map((order) => ({ ...order, seeds }));
  // The lowest IDs become the voters. Each has its own process, because a listener accepts one connection per turn of the event loop.
  const groups = [
    ...chunks(managers.slice(0, seedCount), seedCount),
    ...chunks(managers.slice(seedCount), processes),
  ];
  const remotes = groups.map((_, i) => place.start(`automatic managers ${i}`, program));
  await callAll(remotes, 'cpuUs');
  say(`${size} managers start with automatic voters, and make their first calls`);
  const startedMs = performance.now();
  const failed = await Promise.all(
    remotes.map((remote, i) => remote.call<readonly string[]>('firstCalls', groups[i])),
  );
  const tookMs = performance.now() - startedMs;
  await killAll(remotes);
  const errors = failed.flat();
  const name = 'start with `expect: 3` until each has made a write, lock, session call and transaction';
  const what = `of ${size} managers with automatic voters all complete their first calls (${errors.length} did not)`;
  return {
    rows: [plainRow(`${size} managers: ${name}`, 'ms', tookMs)],
    expectations: [{ what, held: errors.length === 0 }],
    errors,
  };
}

async function ordersOf(size: number): Promise<readonly ManagerOrder[]> {
  const credentials = new Credentials('bench');
  const ports = await freePorts(seedCount);
  const seeds = ports.map((port) => `${host}:${port}`);
  return Promise.all(
    Array.from({ length: size }, async (_, i) => {
      const nodeId = `n${String(i).padStart(3, '0')}`;
      return {
        ...(await credentials.node(nodeId)),
        bind: { host, port: ports[i] ?? 0 },
        seeds: i === 0 ? [] : seeds,
      };
    }),
  );
}

const look = (remotes: readonly Remote[]): Promise<ManagersView[]> => callAll(remotes, 'view');

/** @returns the time from `fromMs` until the condition held; null on timeout. */
async function until(
  remotes: readonly Remote[],
  fromMs: number,
  holds: (views: readonly ManagersView[]) => boolean,
): Promise<number | null> {
  while (performance.now() - fromMs < giveUpMs) {
    if (holds(await look(remotes))) return performance.now() - fromMs;
    await sleep(100);
  }
  return null;
}

function allSee(views: readonly ManagersView[], managers: number): boolean {
  const seen = views.flatMap((view) => Object.values(view.alive));
  return seen.length === managers && seen.every((count) => count === managers);
}

function chunks<T>(items: readonly T[], count: number): T[][] {
  const length = Math.ceil(items.length / count);
  return Array.from({ length: Math.ceil(items.length / length) }, (_, i) =>
    items.slice(i * length, (i + 1) * length),
  );
}
