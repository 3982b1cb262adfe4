/**
 * `bench sql`: writes and reads of a replicated database, at the leader. Beside them run SQLite alone, dqlite, and the version in another
 * checkout. All of them flush each write to disk, and each node is a process of its own.
 */
import { mkdir } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { OtherCheckout } from '@cluster/programs';
import { startManagers } from '../manager/sessions.ts';
import { inTurn } from '../measure.ts';
import { otherCheckout } from '../process/other-checkout.ts';
import type { Remote } from '../process/remote.ts';
import { hasCommand, Workplace } from '../process/workplace.ts';
import { type BenchResult, type BenchRow, pairedRow, slowerThanBefore } from '../result.ts';
import { medianInterval, quartiles } from '../statistics.ts';
import { bundleWithSql } from './bundle.ts';
import { writeToDqlite } from './dqlite.ts';
import type { SqlRun, SqlRunOrder, SqlWork } from './node-program.ts';

export interface SqlBenchOptions {
  readonly rounds: number;
  readonly runMs: number;
  /** Some of {@link sqlCases}. */
  readonly cases: readonly string[];
  /** Where the databases are written. */
  readonly folder: string;
  /** Another checkout to compare with, in place of SQLite alone. */
  readonly beside?: string;
  /** The folder for CPU profiles of the leaders. Default: there are none. */
  readonly profile?: string;
}

export const sqlCases: readonly SqlWork[] = ['insert', 'read', 'query', 'batch', 'transaction'];
export const sqlDefaults: SqlBenchOptions = { rounds: 5, runMs: 2000, cases: sqlCases, folder: tmpdir() };
export const sqlQuick: SqlBenchOptions = { ...sqlDefaults, rounds: 1, runMs: 500 };

const valueBytes = 256;
const warmUpRuns = 10;
const names: Readonly<Record<SqlWork, string>> = {
  insert: `INSERT of ${valueBytes} B`,
  read: 'read() of a row by its key, own replica',
  query: 'query() of a row by its key',
  batch: 'TPC-B as batch()',
  transaction: 'TPC-B as an interactive transaction',
};
const clientsOf: Readonly<Record<SqlWork, readonly number[]>> = {
  insert: [1, 32, 256],
  read: [1, 64],
  query: [1, 64],
  batch: [1, 32],
  transaction: [1, 32],
};

interface Sample extends Pick<SqlRun, 'perSecond'> {
  readonly lateMs?: number;
  /** CPU time of all nodes per operation. It varies less than throughput on a busy machine. */
  readonly cpuUs?: number;
}

type Run = (order: SqlRunOrder) => Promise<Sample>;
/** By contender, one for each round. */
type Samples = Record<string, Sample[]>;

export async function benchSql(
  options: SqlBenchOptions,
  say: (line: string) => void = () => undefined,
): Promise<BenchResult> {
  const { rounds, runMs, cases, folder, beside, profile } = options;
  const hasDqlite = hasCommand('dqlite-benchmark', '--help');
  if (profile !== undefined) await mkdir(profile, { recursive: true });
  return Workplace.use(async (place) => {
    const contenders: Readonly<Record<string, Run>> = {
      ours: await startCluster(place, 'ours', profile),
      ...(beside !== undefined && {
        before: await startCluster(place, 'before', profile, otherCheckout(beside, 'tools/demo')),
      }),
      SQLite: await startPlain(place),
      ...(hasDqlite && {
        dqlite: async () => ({ perSecond: await writeToDqlite(place, valueBytes, runMs) }),
      }),
    };
    const orders = sqlCases
      .filter((work) => cases.includes(work))
      .flatMap((work) => clientsOf[work].map((clients): SqlRunOrder => ({ work, clients, runMs })));
    // What runs once for each entry of the log is compiled only after thousands of them, which one client would write in half a minute.
    for (const name of ['ours', 'before'])
      await contenders[name]?.({ work: 'insert', clients: 8, runMs: warmUpRuns * runMs });
    const rows: BenchRow[] = [];
    for (const order of orders) {
      const { work, clients } = order;
      const all = Object.keys(contenders).filter((name) => name !== 'dqlite' || work === 'insert');
      const samples: Samples = Object.fromEntries(all.map((name) => [name, []]));
      // The first round warms up the processes.
      for (let round = -1; round < rounds; round++) {
        for (const name of inTurn(all, round + 1)) {
          const result = await (contenders[name] as Run)(order);
          if (round >= 0) samples[name]?.push(result);
        }
        const rates = all.map((name) => `${name} ${samples[name]?.at(-1)?.perSecond.toFixed(0)}/s`);
        if (round >= 0) say(`${names[work]}, ${clients} clients, round ${round + 1}: ${rates.join(', ')}`);
      }
      rows.push(...rowsOf(order, samples, beside === undefined ? 'SQLite' : 'before'));
    }
    return {
      name: 'sql',
      config: { ...options, nodes: 3 },
      rows,
      ...(beside !== undefined && { limitName: 'before', notes: [slowerThanBefore(rows)] }),
    };
  }, folder);
}

interface Figure {
  readonly name: string;
  readonly unit: string;
  readonly higherIsBetter: boolean;
  readonly read: (sample: Sample) => number | undefined;
}

const figures: readonly Figure[] = [
  { name: '', unit: '/s', higherIsBetter: true, read: ({ perSecond }) => perSecond },
  { name: ', CPU of all nodes', unit: 'µs', higherIsBetter: false, read: ({ cpuUs }) => cpuUs },
  { name: ', timers late, p99', unit: 'ms', higherIsBetter: false, read: ({ lateMs }) => lateMs },
];

const rowsOf = ({ work, clients }: SqlRunOrder, samples: Samples, limitName: string): readonly BenchRow[] =>
  (work === 'insert' ? figures : figures.slice(0, 2)).map(({ name, read, ...unit }) => {
    const { ours = [], [limitName]: limit = [], ...others } = samples;
    const valuesOf = (runs: readonly Sample[]): number[] =>
      runs.map(read).filter((value) => value !== undefined);
    const peers = Object.entries(others).map(([peer, runs]) => [peer, valuesOf(runs)] as const);
    return pairedRow({
      case: `${names[work]}, ${clients === 1 ? '1 client' : `${clients} clients`}${name}`,
      ...unit,
      ours: valuesOf(ours),
      limit: valuesOf(limit),
      peers: Object.fromEntries(peers.filter(([, values]) => values.length > 0)),
      interval: limitName === 'before' ? medianInterval : quartiles,
    });
  });

/** Runs the clients at one of the nodes. */
async function measured(nodes: readonly Remote[], at: Remote, order: SqlRunOrder): Promise<Sample & SqlRun> {
  const usedUs = async (): Promise<number> =>
    (await Promise.all(nodes.map((node) => node.call<number>('cpuUs')))).reduce((sum, us) => sum + us, 0);
  const beforeUs = await usedUs();
  const run = await at.call<SqlRun>('run', order);
  return { ...run, cpuUs: ((await usedUs()) - beforeUs) / run.done };
}

const programs = { node: join(import.meta.dirname, 'node-program.ts') };

async function startCluster(
  place: Workplace,
  name: string,
  profile: string | undefined,
  packagesOf?: OtherCheckout,
): Promise<Run> {
  const { node, worker } = await bundleWithSql(join(place.folder, `${name}-programs`), programs, packagesOf);
  const nodes = ['n1', 'n2', 'n3'].map((id) => place.start(id, node, [worker], { core: null }));
  const home = join(place.folder, name);
  await mkdir(home);
  await startManagers(nodes, name, home);
  const leaderId = await (nodes[0] as Remote).call<string>('waitForLeader');
  const leader = nodes.find((one) => one.name === leaderId) as Remote;
  await leader.call('fill');
  return (order) => {
    const file = profile && join(profile, `${name}-${order.work}-${order.clients}.cpuprofile`);
    return leader.profiled(file ?? null, () => measured(nodes, leader, order));
  };
}

async function startPlain(place: Workplace): Promise<Run> {
  const { node } = await bundleWithSql(join(place.folder, 'plain-programs'), programs);
  const plain = place.start('SQLite', node, [], { core: null });
  await plain.call('startPlain', join(place.folder, 'plain.db'));
  return async (order) => {
    const { perSecond, cpuUs = 0 } = await measured([plain], plain, order);
    return { perSecond, cpuUs };
  };
}
