/**
 * How a cluster of managers scales: all managers start simultaneously, in a few processes, as after a power cut. For each size it
 * reports the time until membership converges, the cost of an idle node, broadcast performance, and the time until all detect a
 * death. A second start, with `voters: { expect: 3 }`, measures the time until every manager has completed a write, a lock, a
 * session call and a transaction.
 */
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { bundle, freePorts } from '@cluster/programs';
import { Credentials } from '@cluster/programs/cluster';
import { machine } from '../machine.ts';
import type { Remote } from '../process/remote.ts';
import { Workplace } from '../process/workplace.ts';
import { type BenchResult, type BenchRow, type Expectation, plainRow } from '../result.ts';
import { usageOf } from '../swim/pool.ts';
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

interface FirstCalls {
  readonly firstCallsMs: number;
  readonly firstCallsFailed: readonly string[];
}

interface Figures extends FirstCalls {
  readonly size: number;
  readonly startMs: number | null;
  /** Total CPU time until then. */
  readonly startCpuMs: number;
  readonly joinsFailed: readonly string[];
  readonly suspicions: number;
  /** Per idle node. */
  readonly connections: number;
  readonly cpuShare: number;
  readonly residentMib: number;
  readonly broadcasts: readonly (BroadcastFigures & { readonly bytes: number })[];
  readonly deathMs: number | null;
  readonly wronged: number;
}

/** @param say receives progress messages. */
export function benchCluster(
  options: ClusterBenchOptions,
  say: (line: string) => void = () => undefined,
): Promise<BenchResult> {
  return Workplace.use(async (place) => {
    const { node } = await bundle({
      programs: { node: fileURLToPath(new URL('./manager-program.ts', import.meta.url)) },
      outdir: join(place.folder, 'programs'),
    });
    const figures: Figures[] = [];
    for (const size of options.sizes)
      figures.push({
        ...(await measure(place, node, size, options, say)),
        ...(await measureFirstCalls(place, node, size, options, say)),
      });
    return {
      name: 'cluster',
      config: { ...options, machine: machine() },
      rows: figures.flatMap(rowsOf),
      notes: figures.flatMap(({ joinsFailed, firstCallsFailed }) => [
        ...joinsFailed.slice(0, 3),
        ...firstCallsFailed.slice(0, 3),
      ]),
      expectations: figures.flatMap(expectationsOf),
    };
  });
}

async function measure(
  place: Workplace,
  program: string,
  size: number,
  { processes, idleSeconds, broadcastBytes, profile }: ClusterBenchOptions,
  say: (line: string) => void,
): Promise<Omit<Figures, keyof FirstCalls>> {
  const orders = await ordersOf(size);
  // The last one dies alone.
  const groups = [...chunks(orders.slice(0, -1), processes), orders.slice(-1)];
  const remotes = groups.map((_, i) =>
    place.start(`managers ${i}`, program, [], { core: null, nodeFlags: ['--expose-gc'] }),
  );
  const [victim, survivors] = [remotes.at(-1) as Remote, remotes.slice(0, -1)];
  // Loaded before the clock starts.
  await Promise.all(remotes.map((remote) => remote.call('cpuUs')));

  say(`${size} managers start`);
  const voters = orders.slice(0, seedCount).map(({ nodeId }) => nodeId);
  const everyone = remotes.map(({ pid }) => pid);
  const loaded = await usageOf(everyone, size);
  // Not the first one: its managers hold the data.
  const profiled = remotes[1] as Remote;
  if (profile !== undefined) await profiled.call('startProfile');
  const startedMs = performance.now();
  const started = Promise.all(remotes.map((remote, i) => remote.call('start', [voters, groups[i]])));
  const startMs = await until(remotes, startedMs, (views) => allSee(views, size, size));
  if (profile !== undefined) {
    await mkdir(profile, { recursive: true });
    await profiled.call('stopProfile', join(profile, `cluster-start-${size}.cpuprofile`));
  }
  const startCpuMs = (await usageOf(everyone, size)).cpuMs - loaded.cpuMs;
  await started;
  say(`${size} managers see one another after ${startMs === null ? 'never' : `${Math.round(startMs)} ms`}`);
  await sleep(settleMs);
  const { suspicions, joinsFailed } = together(await look(remotes));

  const pids = survivors.map(({ pid }) => pid);
  const before = await usageOf(pids, size - 1);
  await sleep(idleSeconds * 1000);
  const after = await usageOf(pids, size - 1);
  const ends = await Promise.all(remotes.map((remote) => remote.call<number>('connections')));
  const connections = ends.reduce((sum, one) => sum + one, 0);
  const resident = await Promise.all(survivors.map((remote) => remote.call<number>('settledBytes')));

  const broadcasts: Figures['broadcasts'][number][] = [];
  for (const bytes of broadcastBytes) {
    say(`${size} managers: a broadcast of ${bytes} bytes`);
    const order = { from: orders[0]?.nodeId, bytes };
    broadcasts.push({ bytes, ...(await (remotes[0] as Remote).call<BroadcastFigures>('broadcast', order)) });
  }

  const deathsBefore = together(await look(survivors)).deaths;
  const killedMs = performance.now();
  await victim.kill();
  const deathMs = await until(survivors, killedMs, (views) => allSee(views, size - 1, size - 1));
  const { deaths } = together(await look(survivors));
  await Promise.all(survivors.map((remote) => remote.kill()));
  return {
    size,
    startMs,
    startCpuMs,
    joinsFailed,
    suspicions,
    connections: connections / size,
    cpuShare: (after.cpuMs - before.cpuMs) / (idleSeconds * 1000) / (size - 1),
    residentMib: resident.reduce((sum, one) => sum + one, 0) / 2 ** 20 / (size - 1),
    broadcasts,
    deathMs,
    wronged: Math.max(0, deaths - deathsBefore - (size - 1)),
  };
}

async function measureFirstCalls(
  place: Workplace,
  program: string,
  size: number,
  { processes }: ClusterBenchOptions,
  say: (line: string) => void,
): Promise<FirstCalls> {
  const orders = await ordersOf(size);
  const { seeds = [] } = orders.at(-1) ?? {};
  const managers = orders.map((order) => ({ ...order, seeds }));
  // The lowest IDs become the voters. Each has its own process, because a listener accepts one connection per turn of the event loop.
  const groups = [
    ...chunks(managers.slice(0, seedCount), seedCount),
    ...chunks(managers.slice(seedCount), processes),
  ];
  const remotes = groups.map((_, i) => place.start(`automatic managers ${i}`, program, [], { core: null }));
  await Promise.all(remotes.map((remote) => remote.call('cpuUs')));
  say(`${size} managers start with automatic voters, and make their first calls`);
  const startedMs = performance.now();
  const failed = await Promise.all(
    remotes.map((remote, i) => remote.call<readonly string[]>('firstCalls', groups[i])),
  );
  const firstCallsMs = performance.now() - startedMs;
  await Promise.all(remotes.map((remote) => remote.kill()));
  return { firstCallsMs, firstCallsFailed: failed.flat() };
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

const look = (remotes: readonly Remote[]): Promise<ManagersView[]> =>
  Promise.all(remotes.map((remote) => remote.call<ManagersView>('view')));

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

function allSee(views: readonly ManagersView[], managers: number, alive: number): boolean {
  const seen = views.flatMap((view) => Object.values(view.alive));
  return seen.length === managers && seen.every((count) => count === alive);
}

function together(views: readonly ManagersView[]): Omit<ManagersView, 'alive'> {
  const sum = (of: (view: ManagersView) => number): number =>
    views.reduce((total, view) => total + of(view), 0);
  return {
    suspicions: sum((view) => view.suspicions),
    deaths: sum((view) => view.deaths),
    joinsFailed: views.flatMap((view) => view.joinsFailed),
  };
}

function chunks<T>(items: readonly T[], count: number): T[][] {
  const length = Math.ceil(items.length / count);
  return Array.from({ length: Math.ceil(items.length / length) }, (_, i) =>
    items.slice(i * length, (i + 1) * length),
  );
}

function rowsOf(figures: Figures): BenchRow[] {
  const { size, startMs, startCpuMs, connections, cpuShare, residentMib, broadcasts, deathMs } = figures;
  const row = (what: string, unit: string, ours: number | null): BenchRow =>
    plainRow(`${size} managers: ${what}`, unit, ours ?? giveUpMs);
  return [
    row('simultaneous start until convergence', 'ms', startMs),
    row('CPU time for that, per node', 'ms', startCpuMs / size),
    row('connections per idle node', 'connections', connections),
    row('CPU per idle node', 'percent of a core', cpuShare * 100),
    row('memory of a node', 'MiB', residentMib),
    ...broadcasts.flatMap(({ bytes, tookMs, stoodMs }) => [
      row(`a broadcast of ${bytes} bytes`, 'ms', tookMs),
      row(`event loop stall at the sender`, 'ms', stoodMs),
    ]),
    row('failure detected by all', 'ms', deathMs),
    row(
      'start with `expect: 3` until each has made a write, lock, session call and transaction',
      'ms',
      figures.firstCallsMs,
    ),
  ];
}

function expectationsOf(figures: Figures): Expectation[] {
  const { size, startMs, joinsFailed, suspicions, broadcasts, deathMs, wronged } = figures;
  return [
    { what: `of ${size} managers, membership converges`, held: startMs !== null },
    { what: `of ${size} managers no join fails (${joinsFailed.length} did)`, held: joinsFailed.length === 0 },
    { what: `of ${size} managers nobody is suspected (${suspicions} were)`, held: suspicions === 0 },
    {
      what: `${size} managers get every broadcast`,
      held: broadcasts.every(({ delivered, failed }) => delivered === size - 1 && failed === 0),
    },
    {
      what: `of ${size} managers all detect the killed one, and no other is declared dead`,
      held: deathMs !== null && wronged === 0,
    },
    {
      what: `of ${size} managers with automatic voters all complete their first calls (${figures.firstCallsFailed.length} did not)`,
      held: figures.firstCallsFailed.length === 0,
    },
  ];
}
