import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type {
  BalancerBenchOptions,
  BenchResult,
  ClusterBenchOptions,
  ManagerBenchOptions,
  SimBenchOptions,
  SimCostOptions,
  SqlBenchOptions,
  SwimBenchOptions,
  TransportBenchOptions,
} from '@cluster/bench';
import { Command } from 'commander';
import { chosenFrom, integer, integers, type MakeCommand, usageError, words } from '@cluster/cli/internal';

interface Options {
  readonly rounds?: number;
  readonly failover: number;
  readonly steady: number;
  readonly away: number;
  readonly restart: number;
  readonly beside?: string;
  readonly clients?: readonly number[];
  readonly seeds?: readonly number[];
  readonly nodes?: number;
  readonly formed?: number;
  readonly seconds?: number;
  readonly standing?: number;
  readonly minutes?: number;
  readonly kills?: number;
  readonly cut?: number;
  readonly cases?: readonly string[];
  readonly peers?: readonly string[];
  readonly dir: string;
  readonly profile?: string;
  readonly sessions?: number;
  readonly quick?: boolean;
  readonly json?: boolean;
  readonly write?: boolean;
}

export const benchCommand: MakeCommand = ({ out, err }, done) =>
  new Command('bench')
    .description('benchmark the packages against a baseline and other projects, in one run')
    .argument(
      '[benchmarks...]',
      'stepper, balancer, transport, raft, manager, sql, routing, swim, sim, sim-cost, cluster; default: a quick run of all, written to one page with plots',
    )
    .option('--rounds <n>', 'number of rounds for each contender', integer(1, 1000))
    .option('--quick', 'smoke test: short runs with unreliable figures')
    .option(
      '--failover <n>',
      'raft: number of leaders to kill, and to partition, for ours and etcd',
      integer(0, 1000),
      0,
    )
    .option(
      '--steady <minutes>',
      'raft: duration of a sustained full load; a leader election fails the run',
      integer(0, 10_000),
      0,
    )
    .option(
      '--away <entries>',
      'raft: measure the catch-up of a follower that missed this many entries',
      integer(0, 100_000_000),
      0,
    )
    .option(
      '--restart <entries>',
      'raft: measure startup with this many entries in the Raft log',
      integer(0, 100_000_000),
      0,
    )
    .option(
      '--beside <checkout>',
      'balancer (statement costs), transport, raft, manager (proposals), sql: compare with another checkout, instead of the baseline and the peers',
    )
    .option('--clients <list>', 'raft, manager, sql: numbers of clients, e.g. 1,8,64', integers(1, 10_000))
    .option(
      '--seeds <list>',
      'balancer: one run of each case for each seed, e.g. 7,8,9',
      integers(0, 2 ** 31),
    )
    .option(
      '--nodes <n>',
      'size of the largest pool: balancer (50), swim (100), sim (1000), cluster (100)',
      integer(5, 1000),
    )
    .option(
      '--formed <n>',
      'sim-cost: size of the pool whose members know each other from the start (2000)',
      integer(5, 20_000),
    )
    .option('--seconds <n>', 'sim-cost: how long that pool runs (60)', integer(1, 3600))
    .option(
      '--standing <n>',
      'sim-cost: size of the pool whose members do not know each other at the start (500)',
      integer(5, 20_000),
    )
    .option(
      '--minutes <n>',
      'swim: how long the pool is idle (10); sim: duration of the asymmetric partitions (10)',
      integer(1, 10_000),
    )
    .option('--kills <n>', 'number of members killed in each pool: swim (20), sim (700)', integer(0, 10_000))
    .option('--cut <seconds>', 'swim: length of the partition (40); 0 for none', integer(0, 3600))
    .option(
      '--cases <list>',
      'transport: only these of one-way, in-flight-64, in-flight-1, bulk-64KiB, bulk-1MiB, mixed, cold, large-heap, idle, stopped-reader; ' +
        'manager: only these of calls, failover, idle, memory, proposals, replacement, transactions, watched; ' +
        'sql: only these of insert, read, query, execute, execute-insert, join, batch, batch-http, transaction, transaction-spread, transaction-http; ' +
        'sim: only these of pools, slow, deaths, deaf, mute, half-deaf, half-mute',
      words,
    )
    .option(
      '--sessions <n>',
      'manager: number of sessions opened to measure their memory (50000)',
      integer(1, 1_000_000),
    )
    .option(
      '--peers <list>',
      'transport, raft: compare with these peers only, e.g. net,http2 or libraft, or none',
      words,
    )
    .option(
      '--dir <directory>',
      'raft, manager, sql: directory for the Raft logs; balancer: directory for the plot',
      tmpdir(),
    )
    .option(
      '--profile <directory>',
      'transport, raft, manager, sql, cluster: write CPU profiles to this directory',
    )
    .option('--json', 'print one line of JSON for each benchmark; tables go to standard error')
    .option('--write', 'update the tables in docs/benchmarks')
    .action(async (names: string[], options: Options, command: Command) => {
      const { rounds, failover, steady, away, restart, beside, clients, dir, profile, json } = options;
      const quick = options.quick === true || names.length === 0;
      if (options.write && quick)
        throw usageError('--write requires a benchmark name and cannot be combined with --quick', 'bench');
      const bench = await import('@cluster/bench');
      const say = (line: string): void => err(`${line}\n`);
      const chosen = rounds === undefined ? {} : { rounds };
      const profiled = profile === undefined ? {} : { profile };
      const benches: Readonly<Record<string, () => BenchResult | Promise<BenchResult>>> = {
        stepper: () => bench.benchStepper({ ...bench.stepperDefaults, ...chosen }),
        balancer: async () =>
          bench.benchBalancer(
            {
              ...balancerOptions(quick ? bench.balancerQuick : bench.balancerDefaults, options),
              ...(beside === undefined ? {} : { before: await bench.balancerOf(beside) }),
            },
            say,
          ),
        transport: () =>
          bench.benchTransport(
            transportOptions(
              { ...(quick ? bench.transportQuick : bench.transportDefaults), ...chosen, ...profiled },
              bench.transportCases,
              options,
            ),
            say,
          ),
        raft: () =>
          bench.benchRaft(
            {
              ...(quick ? bench.raftQuick : bench.raftDefaults),
              ...chosen,
              ...profiled,
              ...(clients === undefined ? {} : { clients }),
              ...(options.peers && { peers: chosenFrom(bench.raftDefaults.peers, options.peers, 'peer') }),
              failover,
              steady,
              away,
              restart,
              ...(beside === undefined ? {} : { beside }),
              folder: dir,
            },
            say,
          ),
        manager: () =>
          bench.benchManager(
            managerOptions(
              { ...(quick ? bench.managerQuick : bench.managerDefaults), ...chosen, ...profiled },
              bench.managerCases,
              options,
            ),
            say,
          ),
        sql: () =>
          bench.benchSql(
            sqlOptions(
              { ...(quick ? bench.sqlQuick : bench.sqlDefaults), ...chosen, ...profiled },
              bench.sqlCases,
              options,
            ),
            say,
          ),
        routing: () =>
          bench.benchRouting({ ...(quick ? bench.routingQuick : bench.routingDefaults), ...chosen }, say),
        sim: () =>
          bench.benchSim(
            simOptions(quick ? bench.simQuick : bench.simDefaults, bench.troubleCases, options),
            say,
          ),
        'sim-cost': () =>
          bench.benchSimCost(
            simCostOptions(quick ? bench.simCostQuick : bench.simCostDefaults, options),
            say,
          ),
        cluster: () =>
          bench.benchCluster(
            {
              ...clusterOptions(quick ? bench.clusterQuick : bench.clusterDefaults, options),
              ...profiled,
            },
            say,
          ),
        swim: () => bench.benchSwim(swimOptions(quick ? bench.swimQuick : bench.swimDefaults, options), say),
      };
      const wanted = names.length === 0 ? Object.keys(benches) : names;
      for (const name of wanted) {
        if (!Object.hasOwn(benches, name)) throw usageError(`Unknown benchmark '${name}'`, 'bench');
      }
      let allHeld = true;
      for (const name of wanted) {
        const result = await (benches[name] as () => Promise<BenchResult>)();
        (json ? err : out)(bench.renderBench(result));
        if (json) out(`${JSON.stringify(result)}\n`);
        if (options.write || names.length === 0) {
          const root = (await import('@cluster/check')).workspaceRoot();
          const page = options.write ? undefined : join(root, '.cluster/bench/short-round.md');
          const typed = `${commandLine(name, command)}${quick && options.quick !== true ? ' --quick' : ''}`;
          say(`written to ${bench.writeBenchPage(root, typed, result, page)}`);
        }
        allHeld &&= result.expectations?.every(({ held }) => held) ?? true;
      }
      done(allHeld ? 0 : 1);
    });

/** They do not change what is measured. */
const silent = new Set(['dir', 'profile', 'json', 'write']);

/** The command line that reproduces the run. */
function commandLine(name: string, command: Command): string {
  const given = command.options
    .map((option) => ({ long: option.long, key: option.attributeName() }))
    .filter(({ key }) => !silent.has(key) && command.getOptionValueSource(key) === 'cli')
    .map(({ long, key }) =>
      key === 'beside' ? `${long} <checkout>` : `${long} ${[command.getOptionValue(key)].flat().join()}`,
    );
  return ['pnpm bench', name, ...given].join(' ');
}

const balancerOptions = (
  base: BalancerBenchOptions,
  { seeds = base.seeds, nodes = Infinity, dir: folder }: Options,
): BalancerBenchOptions => ({ ...base, seeds, sizes: base.sizes.filter((size) => size <= nodes), folder });

const transportOptions = (
  base: TransportBenchOptions,
  all: readonly string[],
  { cases = base.cases, peers = base.peers, beside }: Options,
): TransportBenchOptions => ({
  ...base,
  ...(beside === undefined ? {} : { beside }),
  cases: chosenFrom(all, cases, 'case'),
  peers: chosenFrom(base.peers, peers, 'peer'),
});

const managerOptions = (
  base: ManagerBenchOptions,
  all: readonly string[],
  {
    cases = base.cases,
    clients = base.clients,
    sessions = base.sessions,
    kills = base.kills,
    beside,
    dir: folder,
  }: Options,
): ManagerBenchOptions => ({
  ...base,
  ...(beside === undefined ? {} : { beside }),
  cases: chosenFrom(all, cases, 'case'),
  clients,
  sessions,
  kills,
  folder,
});

const sqlOptions = (
  base: SqlBenchOptions,
  all: readonly string[],
  { cases = base.cases, beside, clients, dir: folder }: Options,
): SqlBenchOptions => ({
  ...base,
  ...(clients === undefined ? {} : { clients }),
  ...(beside === undefined ? {} : { beside }),
  cases: chosenFrom(all, cases, 'case'),
  folder,
});

const swimOptions = (
  base: SwimBenchOptions,
  { nodes = base.nodes, minutes, kills = base.kills, cut = base.cutSeconds }: Options,
): SwimBenchOptions => ({
  ...base,
  nodes,
  kills,
  cutSeconds: cut,
  idleSeconds: minutes === undefined ? base.idleSeconds : minutes * 60,
});

const simCostOptions = (
  base: SimCostOptions,
  {
    formed: size = base.formed.size,
    seconds: virtualSeconds = base.formed.virtualSeconds,
    standing = base.standing.size,
  }: Options,
): SimCostOptions => ({
  ...base,
  formed: { size, virtualSeconds },
  standing: { ...base.standing, size: standing },
});

const clusterOptions = (base: ClusterBenchOptions, { nodes = Infinity }: Options): ClusterBenchOptions => ({
  ...base,
  sizes: base.sizes.filter((size) => size <= nodes),
});

const simOptions = (
  base: SimBenchOptions,
  troubles: Readonly<Record<string, SimBenchOptions['halfCut']['troubles'][number]>>,
  { nodes = Infinity, kills = base.kills, minutes, cases }: Options,
): SimBenchOptions => {
  const upTo = (sizes: readonly number[]): number[] => sizes.filter((size) => size <= nodes);
  const all = ['pools', 'slow', 'deaths', ...Object.keys(troubles)];
  const chosen = cases === undefined ? null : chosenFrom(all, cases, 'case');
  const has = (name: string): boolean => chosen === null || chosen.includes(name);
  const halfCut = {
    ...base.halfCut,
    sizes: upTo(base.halfCut.sizes),
    durationMs: minutes === undefined ? base.halfCut.durationMs : minutes * 60_000,
    troubles: base.halfCut.troubles.filter(
      (trouble) =>
        chosen === null || Object.entries(troubles).some(([name, one]) => one === trouble && has(name)),
    ),
    deaths: has('deaths') ? base.halfCut.deaths : 0,
  };
  const sizes = has('pools') ? upTo(base.sizes) : [];
  return { ...base, kills, sizes, slow: has('slow') ? base.slow : null, halfCut };
};
