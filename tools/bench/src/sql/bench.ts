/**
 * `bench sql`: writes and reads of a replicated database. Beside them run SQLite alone, dqlite, PostgreSQL, and the version in another
 * checkout. All of them flush each write to disk, and each node is a process of its own.
 */
import { readFileSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { bundleWithSql, hasCommand, type OtherCheckout } from '@cluster/programs';
import { startManagers } from '../manager/sessions.ts';
import { inTurn } from '../measure.ts';
import { otherCheckout } from '../process/other-checkout.ts';
import type { Remote } from '../process/remote.ts';
import { Workplace } from '../process/workplace.ts';
import { type BenchResult, type BenchRow, pairedRow, slowerThanBefore } from '../result.ts';
import { medianInterval, quartiles } from '../statistics.ts';
import { writeToDqlite } from './dqlite.ts';
import type { SqlRun, SqlRunOrder, SqlWork } from './load.ts';
import { findPostgres, startPostgres } from './postgres.ts';

export interface SqlBenchOptions {
  readonly rounds: number;
  readonly runMs: number;
  /** Some of {@link sqlCases}. */
  readonly cases: readonly string[];
  /** Numbers of clients, in place of those of each case. */
  readonly clients?: readonly number[];
  /** Where the databases are written. */
  readonly folder: string;
  /** Another checkout to compare with, in place of SQLite alone and the peers. */
  readonly beside?: string;
  /** The directory for CPU profiles of the leaders. Default: no profiles. */
  readonly profile?: string;
}

interface Case {
  readonly title: string;
  readonly work: SqlWork;
  readonly clients: readonly number[];
  /** Where our clients run. Default: in the leader's process. `http`: in another process. `spread`: in all three nodes. */
  readonly at?: 'http' | 'spread';
}

const valueBytes = 256;
const allCases: Readonly<Record<string, Case>> = {
  insert: { title: `INSERT of ${valueBytes} B`, work: 'insert', clients: [1, 32, 256] },
  read: { title: 'read() of a row by its key, own replica', work: 'read', clients: [1, 64] },
  query: { title: 'query() of a row by its key', work: 'query', clients: [1, 64] },
  execute: { title: 'libSQL execute() of a row by its key', work: 'execute', clients: [1, 64] },
  'execute-insert': { title: 'libSQL execute() of an INSERT', work: 'executeInsert', clients: [1] },
  join: { title: 'libSQL execute() of a join of three tables', work: 'join', clients: [1, 8] },
  batch: { title: 'TPC-B as batch()', work: 'batch', clients: [1, 32] },
  'batch-http': { title: 'TPC-B as batch() over HTTP', work: 'batch', clients: [32], at: 'http' },
  transaction: { title: 'TPC-B as transaction()', work: 'transaction', clients: [1, 32] },
  'transaction-spread': {
    title: 'TPC-B as transaction() at all nodes',
    work: 'transaction',
    clients: [32],
    at: 'spread',
  },
  'transaction-http': {
    title: 'TPC-B as transaction() over HTTP',
    work: 'transaction',
    clients: [1, 32],
    at: 'http',
  },
};

export const sqlCases: readonly string[] = Object.keys(allCases);
export const sqlDefaults: SqlBenchOptions = { rounds: 5, runMs: 2000, cases: sqlCases, folder: tmpdir() };
export const sqlQuick: SqlBenchOptions = { ...sqlDefaults, rounds: 1, runMs: 500 };

const warmUpRuns = 10;
/** The work of the peers that cannot run every case. */
const worksOf: Readonly<Record<string, readonly SqlWork[]>> = {
  dqlite: ['insert'],
  PostgreSQL: ['executeInsert', 'join', 'batch', 'transaction'],
};

interface Sample extends Pick<SqlRun, 'perSecond'>, Partial<Pick<SqlRun, 'lateMs' | 'p50Ms' | 'p99Ms'>> {
  /** Entries of the Raft log per operation. */
  readonly entries?: number;
  /** CPU time of all nodes per operation. It varies less than throughput on a busy machine. */
  readonly cpuUs?: number;
}

type Order = SqlRunOrder & Pick<Case, 'at'>;
type Run = (order: Order) => Promise<Sample>;
/** By contender, one for each round. */
type Samples = Record<string, Sample[]>;

export async function benchSql(
  options: SqlBenchOptions,
  say: (line: string) => void = () => undefined,
): Promise<BenchResult> {
  const { runMs, folder, beside, profile } = options;
  const cases = Object.entries(allCases).flatMap(([name, one]) => (options.cases.includes(name) ? one : []));
  const isNeeded = (peer: string): boolean =>
    beside === undefined && cases.some(({ work }) => worksOf[peer]?.includes(work));
  const hasDqlite = isNeeded('dqlite') && hasCommand('dqlite-benchmark', '--help');
  const postgresBin = isNeeded('PostgreSQL') ? findPostgres() : null;
  const notes =
    postgresBin === null && isNeeded('PostgreSQL')
      ? ['PostgreSQL is skipped: `pg_config` names no installed server.']
      : [];
  if (profile !== undefined) await mkdir(profile, { recursive: true });
  return Workplace.use(async (place) => {
    const own = await bundleWithSql({
      outdir: join(place.folder, 'programs'),
      programs: { ...programs, client: clientProgram },
    });
    const startClients = async (method: string, url: string): Promise<Remote> => {
      const clients = place.start('clients', own.client, [], { core: null });
      await clients.call(method, url);
      return clients;
    };
    const startHttpClients = (url: string): Promise<Remote> => startClients('connectHttp', url);
    const start = (name: string, bundled: Programs): Promise<Cluster> =>
      startCluster(place, name, bundled, profile, startHttpClients);
    const ours = await start('ours', own);
    const older =
      beside &&
      (await bundleWithSql({
        outdir: join(place.folder, 'before-programs'),
        programs,
        packagesOf: checkoutWithServer(beside),
      }));
    const postgres = postgresBin === null ? null : await startPostgres(place, postgresBin);
    try {
      const postgresClients = postgres && (await startClients('connectPostgres', postgres.url));
      const contenders: Readonly<Record<string, Run>> = {
        ours: ours.run,
        ...(older
          ? { before: (await start('before', older)).run }
          : { SQLite: await startPlain(place, own.node, startHttpClients) }),
        ...(hasDqlite && {
          dqlite: async () => ({ perSecond: await writeToDqlite(place, valueBytes, runMs) }),
        }),
        ...(postgresClients && {
          PostgreSQL: async (order) => {
            const { perSecond, p50Ms, p99Ms } = await postgresClients.call<SqlRun>('run', order);
            return { perSecond, p50Ms, p99Ms };
          },
        }),
      };
      // What runs once for each entry of the log is compiled only after thousands of them, which one client would write in half a minute.
      const works = new Set(cases.map(({ work }) => work));
      for (const name of ['ours', 'before'])
        for (const work of works)
          await contenders[name]?.({ work, clients: 8, runMs: (warmUpRuns * runMs) / works.size });
      const rows: BenchRow[] = [];
      for (const one of cases)
        for (const clients of options.clients ?? one.clients)
          rows.push(...(await compare(contenders, one, clients, options, say)));
      return {
        name: 'sql',
        config: { ...options, nodes: 3 },
        rows,
        notes: beside === undefined ? notes : [...notes, slowerThanBefore(rows)],
        expectations: [{ what: 'the TPC-B balances agree on all nodes', held: await ours.isBalanced() }],
        ...(beside !== undefined && { limitName: 'before' }),
      };
    } finally {
      await postgres?.stop();
    }
  }, folder);
}

/** @throws RangeError for a version before 0.3: the node program needs the HTTP server and the libSQL client. */
function checkoutWithServer(folder: string): OtherCheckout {
  const checkout = otherCheckout(folder, 'tools/demo');
  if (!readFileSync(join(checkout.root, 'packages/sql/package.json'), 'utf8').includes('"./server"'))
    throw new RangeError(`bench sql compares with 0.3 or later: ${folder} has no @cluster/sql/server`);
  return checkout;
}

/** Runs one case for all contenders in turn. */
async function compare(
  contenders: Readonly<Record<string, Run>>,
  { title, work, at }: Case,
  clients: number,
  { rounds, runMs, beside }: SqlBenchOptions,
  say: (line: string) => void,
): Promise<readonly BenchRow[]> {
  const label = `${title}, ${clients === 1 ? '1 client' : `${clients} clients`}`;
  const order: Order = { work, clients, runMs, ...(at && { at }) };
  const all = Object.keys(contenders).filter((name) => worksOf[name]?.includes(work) ?? true);
  const samples: Samples = Object.fromEntries(all.map((name) => [name, []]));
  // The first round warms up the processes.
  for (let round = -1; round < rounds; round++) {
    for (const name of inTurn(all, round + 1)) {
      const result = await (contenders[name] as Run)(order);
      if (round >= 0) samples[name]?.push(result);
    }
    const rates = all.map((name) => `${name} ${samples[name]?.at(-1)?.perSecond.toFixed(0)}/s`);
    if (round >= 0) say(`${label}, round ${round + 1}: ${rates.join(', ')}`);
  }
  return rowsOf(label, work, samples, beside === undefined ? 'SQLite' : 'before');
}

interface Figure {
  readonly name: string;
  readonly unit: string;
  readonly higherIsBetter: boolean;
  /** The only work that has this figure. */
  readonly only?: SqlWork;
  readonly read: (sample: Sample) => number | undefined;
}

const figures: readonly Figure[] = [
  { name: '', unit: '/s', higherIsBetter: true, read: ({ perSecond }) => perSecond },
  { name: ', p50', unit: 'ms', higherIsBetter: false, read: ({ p50Ms }) => p50Ms },
  { name: ', p99', unit: 'ms', higherIsBetter: false, read: ({ p99Ms }) => p99Ms },
  { name: ', CPU of all nodes', unit: 'µs', higherIsBetter: false, read: ({ cpuUs }) => cpuUs },
  {
    name: ', timers late, p99',
    unit: 'ms',
    higherIsBetter: false,
    read: ({ lateMs }) => lateMs,
    only: 'insert',
  },
  {
    name: ', log entries',
    unit: 'each',
    higherIsBetter: false,
    read: ({ entries }) => entries,
    only: 'transaction',
  },
];

const rowsOf = (label: string, work: SqlWork, samples: Samples, limitName: string): readonly BenchRow[] =>
  figures
    .filter(({ only = work }) => only === work)
    .map(({ name, read, unit, higherIsBetter }) => {
      const { ours = [], [limitName]: limit = [], ...others } = samples;
      const valuesOf = (runs: readonly Sample[]): number[] =>
        runs.map(read).filter((value) => value !== undefined);
      const peers = Object.entries(others).map(([peer, runs]) => [peer, valuesOf(runs)] as const);
      return pairedRow({
        case: label + name,
        unit,
        higherIsBetter,
        ours: valuesOf(ours),
        limit: valuesOf(limit),
        peers: Object.fromEntries(peers.filter(([, values]) => values.length > 0)),
        interval: limitName === 'before' ? medianInterval : quartiles,
      });
    });

/** Divides the clients among some processes. */
async function measured(
  nodes: readonly Remote[],
  at: readonly Remote[],
  order: SqlRunOrder,
): Promise<Required<Sample>> {
  const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);
  const usedUs = async (): Promise<number> =>
    sum(await Promise.all(nodes.map((node) => node.call<number>('cpuUs'))));
  const appliedIndex = (): Promise<number> => (nodes[0] as Remote).call<number>('appliedIndex');
  const [beforeUs, indexBefore] = [await usedUs(), await appliedIndex()];
  const runs = await Promise.all(
    at.slice(0, order.clients).map((one, place) =>
      one.call<SqlRun>('run', {
        ...order,
        clients: Math.floor((order.clients + at.length - 1 - place) / at.length),
      }),
    ),
  );
  const done = sum(runs.map((run) => run.done));
  const seconds = Math.max(...runs.map((run) => run.done / run.perSecond));
  const worst = (figure: keyof SqlRun): number => Math.max(...runs.map((run) => run[figure]));
  return {
    perSecond: done / seconds,
    lateMs: worst('lateMs'),
    p50Ms: worst('p50Ms'),
    p99Ms: worst('p99Ms'),
    cpuUs: ((await usedUs()) - beforeUs) / done,
    entries: ((await appliedIndex()) - indexBefore) / done,
  };
}

const programs = { node: join(import.meta.dirname, 'node-program.ts') };
const clientProgram = join(import.meta.dirname, 'client-program.ts');
type Programs = Readonly<Record<'node', string>>;

interface Cluster {
  readonly run: Run;
  isBalanced(): Promise<boolean>;
}

async function startCluster(
  place: Workplace,
  name: string,
  { node }: Programs,
  profile: string | undefined,
  startHttpClients: (url: string) => Promise<Remote>,
): Promise<Cluster> {
  const nodes = ['n1', 'n2', 'n3'].map((id) => place.start(id, node, [], { core: null }));
  const home = join(place.folder, name);
  await mkdir(home);
  await startManagers(nodes, name, home);
  const leaderId = await (nodes[0] as Remote).call<string>('waitForLeader');
  const leader = nodes.find((one) => one.name === leaderId) as Remote;
  await leader.call('fill');
  const hosts = {
    leader: [leader],
    spread: nodes,
    http: [await startHttpClients(await leader.call('serve'))],
  };
  return {
    run: (order) => {
      const { work, clients, at = 'leader' } = order;
      const file = profile && join(profile, `${name}-${work}-${at}-${clients}.cpuprofile`);
      return leader.profiled(file ?? null, () => measured(nodes, hosts[at], order));
    },
    isBalanced: async () => {
      const totals = await Promise.all(nodes.map((one) => one.call<readonly number[]>('totals')));
      return new Set(totals.flat()).size === 1;
    },
  };
}

async function startPlain(
  place: Workplace,
  program: string,
  startHttpClients: (url: string) => Promise<Remote>,
): Promise<Run> {
  const plain = place.start('SQLite', program, [], { core: null });
  const http = await startHttpClients(await plain.call('startPlain', join(place.folder, 'plain.db')));
  return async (order) => {
    const { perSecond, cpuUs, p50Ms, p99Ms } = await measured(
      [plain],
      [order.at === 'http' ? http : plain],
      order,
    );
    return { perSecond, cpuUs, p50Ms, p99Ms };
  };
}
