/**
 * The cost of consensus: three of our servers against three of each peer and a bare loop without a protocol. All run on the same
 * cores, flush their logs to disk, are loaded by one process over the network, and are interleaved in every round. Or against three
 * of our servers from another checkout.
 */
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Address } from '@cluster/core';
import type { Network } from '@cluster/nemesis';
import { bundle, hasCommand } from '@cluster/programs';
import { raftConfigSchema } from '@cluster/raft';
import { machine } from '../machine.ts';
import { inTurn } from '../measure.ts';
import type { Remote } from '../process/remote.ts';
import { Workplace } from '../process/workplace.ts';
import { type BenchResult, slowerThanBefore } from '../result.ts';
import type { Place } from '../transport/contender.ts';
import { awayExpectations, type AwayResult, awayRows, AwayRun } from './away.ts';
import { bundleBeside } from './beside.ts';
import type { RaftLoad, RaftLoadResult } from './client-program.ts';
import {
  type Cluster,
  type EtcdOptions,
  issueServers,
  type OurCluster,
  type OurOptions,
  serverNames,
  startBare,
  startEtcd,
  startOurs,
  startPeer,
} from './clusters.ts';
import type { EtcdStatus } from './etcd-status.ts';
import { clientHost, type FailoverScene, inside, measureFailover } from './failover.ts';
import type { Restarted } from './lone-program.ts';
import type { RaftBenchOptions } from './options.ts';
import { isPutPeer, type PutPeerName, putPeers } from './peers/all.ts';
import { measureRestart, restartRows } from './restart.ts';
import {
  failoverRows,
  type FailoverTimes,
  loadExpectations,
  loadRows,
  type RaftSamples,
  type StoreName,
} from './rows.ts';
import { keepLoaded, steadyExpectations, steadyRows, type SteadyRun } from './steady.ts';

/** Ours by default, and what etcd is set to for the failover: an election timeout is drawn between this and twice this. */
const equalTimings = { heartbeatMs: 50, electionMs: 250 } as const;
const warmUpClients = { many: 32, few: 4 } as const;

const takesReads = (name: StoreName): boolean => ['ours', 'beside', 'etcd'].includes(name);

/** Whether its servers need JIT warm-up. */
const compiles = (name: StoreName): boolean => !['etcd', 'libraft'].includes(name);

const source = (name: string): string => fileURLToPath(new URL(name, import.meta.url));

/** @param say receives progress messages. */
export function benchRaft(
  options: RaftBenchOptions,
  say: (line: string) => void = () => undefined,
): Promise<BenchResult> {
  return Workplace.use(async (place) => {
    const bench = await RaftBench.prepare(place, options, say);
    if (options.profile !== undefined) await mkdir(options.profile, { recursive: true });
    if (options.restart > 0) await bench.restart();
    if (options.away > 0) await bench.away();
    if (options.restart > 0 || options.away > 0) return bench.result();
    for (let round = 0; round < options.rounds; round++) await bench.round(round);
    await bench.profile();
    if (options.failover > 0) await bench.failover();
    if (options.steady > 0) await bench.steady();
    return bench.result();
  }, options.folder);
}

interface Programs {
  readonly server: string;
  readonly client: string;
  readonly bare: string;
  readonly lone: string;
  /** The server of another checkout. */
  readonly beside: string | null;
}

class RaftBench {
  readonly #place: Workplace;
  readonly #options: RaftBenchOptions;
  readonly #say: (line: string) => void;
  readonly #programs: Programs;
  readonly #identities: Readonly<Record<string, Place>>;
  readonly #loads: RaftSamples = new Map();
  #failovers: FailoverTimes = new Map();
  #steady: SteadyRun | null = null;
  #restarts: readonly Restarted[] = [];
  #absence: AwayResult | null = null;
  readonly #notes: string[] = [];
  readonly #hasEtcd: boolean;
  readonly #putPeers: PutPeerName[] = [];
  #folders = 0;

  private constructor(
    place: Workplace,
    options: RaftBenchOptions,
    say: (line: string) => void,
    programs: Programs,
    identities: Readonly<Record<string, Place>>,
  ) {
    this.#place = place;
    this.#options = options;
    this.#say = say;
    this.#programs = programs;
    this.#identities = identities;
    const isWanted = options.beside === undefined;
    for (const name of isWanted ? options.peers.filter(isPutPeer) : [])
      if (putPeers[name].isInstalled()) this.#putPeers.push(name);
      else this.#notes.push(`1 peer skipped: ${name}, which is not installed.`);
    this.#hasEtcd = isWanted && hasCommand('etcd', '--version');
    if (this.#hasEtcd || !isWanted) return;
    if (process.env['CI'] !== undefined)
      throw new Error('The peer etcd is missing: it is not installed here.');
    this.#notes.push('1 peer skipped: etcd, which is not installed.');
  }

  static async prepare(
    place: Workplace,
    options: RaftBenchOptions,
    say: (line: string) => void,
  ): Promise<RaftBench> {
    const bundled = await bundle({
      programs: {
        server: source('./server-program.ts'),
        client: source('./client-program.ts'),
        bare: source('./bare-program.ts'),
        lone: source('./lone-program.ts'),
      },
      outdir: join(place.folder, 'programs'),
    });
    const { beside } = options;
    const other =
      beside === undefined ? null : await bundleBeside(beside, join(place.folder, 'programs-beside'));
    return new RaftBench(place, options, say, { ...bundled, beside: other }, await issueServers());
  }

  async round(round: number): Promise<void> {
    const { clients, rounds } = this.#options;
    const { beside } = this.#programs;
    const clusters = new Map<StoreName, Cluster>([
      ['ours', await this.#ours()],
      beside === null ? ['bare', await this.#bare()] : ['beside', await this.#ours({ program: beside })],
    ]);
    if (this.#hasEtcd) clusters.set('etcd', await this.#etcd());
    for (const name of this.#putPeers)
      clusters.set(name, await startPeer(this.#place, putPeers[name], await this.#folder(name)));
    const client = await this.#client(clusters);
    for (const [name, cluster] of clusters) await this.#warmUp(client, name, cluster);
    for (const kind of ['put', 'read'] as const) {
      for (const count of clients) {
        this.#say(`round ${round + 1} of ${rounds}: ${kind}s, ${count} clients`);
        for (const name of inTurn([...clusters.keys()], round)) {
          if (kind === 'read' && !takesReads(name)) continue;
          const cluster = clusters.get(name) as Cluster;
          const load = this.#loadOf(name, await cluster.leader(), kind, count);
          await this.#measure(client, cluster, load, `${name} ${kind} ${count}`);
        }
      }
    }
    await Promise.all([client.kill(), ...[...clusters.values()].map((cluster) => cluster.stop())]);
  }

  async profile(): Promise<void> {
    const { profile, clients } = this.#options;
    if (profile === undefined) return;
    const ours = await this.#ours();
    const client = await this.#client(new Map([['ours', ours]]));
    for (const kind of ['put', 'read'] as const) {
      for (const count of clients) {
        const server = await ours.leader();
        const load = this.#loadOf('ours', server, kind, count);
        const prefix = join(profile, `raft-${kind}-${count}`);
        await client.profiled(`${prefix}-client.cpuprofile`, () =>
          ours.profiled(`${prefix}-leader-${server}`, () => client.call('run', load)),
        );
      }
    }
    await Promise.all([client.kill(), ours.stop()]);
    this.#say(`CPU profiles are in ${profile}`);
  }

  async failover(): Promise<void> {
    const { times, skipped } = await measureFailover({
      trials: this.#options.failover,
      say: this.#say,
      stage: (network) => this.#stage(network),
    });
    this.#failovers = times;
    if (skipped !== null) {
      if (process.env['CI'] !== undefined)
        throw new Error(`Silent failovers cannot be measured: ${skipped}.`);
      this.#notes.push(`1 case skipped: a leader whose network goes silent, for ${skipped}.`);
    }
  }

  async steady(): Promise<void> {
    const { steady: minutes, valueBytes, warmMs } = this.#options;
    const clients = Math.max(...this.#options.clients);
    const ours = await this.#ours();
    const client = await this.#client(new Map([['ours', ours]]));
    const server = await ours.leader();
    const load = { store: 'ours', server, kind: 'put', clients, valueBytes, warmMs } as const;
    this.#steady = await keepLoaded({
      minutes,
      clients,
      load: (runMs) => client.call<RaftLoadResult>('run', { ...load, runMs } satisfies RaftLoad),
      term: () => ours.term(),
      say: this.#say,
    });
    await Promise.all([client.kill(), ours.stop()]);
  }

  async restart(): Promise<void> {
    const { restart: entries, rounds: trials, valueBytes, profile } = this.#options;
    const dataDir = join(await this.#folder('alone'), serverNames[0]);
    const { lone: program } = this.#programs;
    const say = this.#say;
    const place = this.#place;
    this.#restarts = await measureRestart({
      place,
      program,
      dataDir,
      entries,
      valueBytes,
      trials,
      say,
      profile,
    });
  }

  async away(): Promise<void> {
    const {
      away: entries,
      awayKeys: keys,
      awaySliceMs: sliceMs,
      clients,
      valueBytes,
      profile,
    } = this.#options;
    const cluster = await this.#ours();
    const client = await this.#client(new Map([['ours', cluster]]));
    const say = this.#say;
    const load = { entries, keys, sliceMs, clients: Math.max(...clients), valueBytes, profile };
    this.#absence = await AwayRun.measure({ cluster, client, say, ...load });
    await Promise.all([client.kill(), cluster.stop()]);
  }

  async #stage(network: Network | null): Promise<FailoverScene> {
    const client = this.#startClient(network);
    const ask = (server: Address): Promise<EtcdStatus> => client.call('etcdStatus', server);
    const clusters = new Map<StoreName, Cluster>([
      ['ours', await this.#ours({ surroundings: inside(network) })],
    ]);
    if (this.#hasEtcd) clusters.set('etcd', await this.#etcd({ equal: true, network, ask }));
    await this.#open(client, clusters);
    return {
      clusters,
      client,
      end: async () => {
        await Promise.all([client.kill(), ...[...clusters.values()].map((cluster) => cluster.stop())]);
      },
    };
  }

  result(): BenchResult {
    const { rounds, clients, valueBytes, warmMs, warmOperations, runMs, compileMs } = this.#options;
    const { failover, steady, away, restart, settings, beside } = this.#options;
    const absence = this.#absence;
    const expectations = [
      ...(this.#loads.size === 0 ? [] : loadExpectations(this.#loads)),
      ...(this.#steady === null ? [] : steadyExpectations(this.#steady)),
      ...(absence === null ? [] : awayExpectations(absence)),
    ];
    const first = `puts, ${Math.max(...clients, warmUpClients.many)} clients, first ${runMs} ms of new servers`;
    const loads =
      this.#loads.size === 0
        ? []
        : loadRows(this.#loads, clients, first, beside === undefined ? 'bare' : 'beside');
    const notes = [...this.#notes, ...(beside === undefined ? [] : [slowerThanBefore(loads)])];
    return {
      name: 'raft',
      ...(beside === undefined ? {} : { limitName: 'before' }),
      config: {
        rounds,
        clients,
        valueBytes,
        warmMs,
        warmOperations,
        runMs,
        compileMs,
        failover,
        steady,
        away,
        restart,
        servers: serverNames.length,
        flush: 'every write of all, on disk',
        ...(beside === undefined
          ? {
              wire: { ours: 'mutual TLS', limit: 'mutual TLS', etcd: 'gRPC without TLS', others: 'no TLS' },
              etcd: { load: 'its defaults (100 ms, 1000 ms)', failover: equalTimings },
            }
          : { wire: 'mutual TLS', before: `the servers of ${beside}` }),
        machine: machine(),
        ours: raftConfigSchema.parse({ nodeId: 'n1', voters: [...serverNames], ...settings }),
      },
      rows: [
        ...loads,
        ...failoverRows(this.#failovers, failover),
        ...(this.#steady === null ? [] : steadyRows(this.#steady)),
        ...(this.#restarts.length === 0 ? [] : restartRows(this.#restarts, restart)),
        ...(absence === null ? [] : awayRows(absence)),
      ],
      ...(expectations.length === 0 ? {} : { expectations }),
      ...(notes.length === 0 ? {} : { notes }),
    };
  }

  /** Measures the first puts of new servers, and then warms them up. */
  async #warmUp(client: Remote, name: StoreName, cluster: Cluster): Promise<void> {
    const { clients, compileMs } = this.#options;
    const server = await cluster.leader();
    const many = Math.max(...clients, warmUpClients.many);
    const atOnce = (kind: 'put' | 'read', count: number): RaftLoad => ({
      ...this.#loadOf(name, server, kind, count),
      warmMs: 0,
      warmOperations: 0,
    });
    await this.#measure(client, cluster, atOnce('put', many), `${name} first`);
    if (takesReads(name)) await client.call('run', atOnce('read', many));
    // Code that runs once for each flush is only compiled when there are many flushes.
    for (const count of compileMs > 0 && compiles(name) ? [many, warmUpClients.few] : [])
      await client.call('run', { ...atOnce('put', count), runMs: compileMs });
  }

  async #measure(client: Remote, cluster: Cluster, load: RaftLoad, key: string): Promise<void> {
    const before = await cluster.cpuUs();
    const result = await client.call<RaftLoadResult>('run', load);
    const cpuUs = ((await cluster.cpuUs()) - before) / result.operations;
    this.#loads.set(key, [...(this.#loads.get(key) ?? []), { ...result, cpuUs }]);
  }

  #loadOf(store: StoreName, server: string, kind: 'put' | 'read', clients: number): RaftLoad {
    const { valueBytes, warmMs, warmOperations, runMs } = this.#options;
    return { store, server, kind, clients, valueBytes, warmMs, warmOperations, runMs };
  }

  async #client(clusters: ReadonlyMap<StoreName, Cluster>): Promise<Remote> {
    const client = this.#startClient(null);
    await this.#open(client, clusters);
    return client;
  }

  #startClient(network: Network | null): Remote {
    const prefix = network?.prefix(clientHost) ?? [];
    return this.#place.start('clients', this.#programs.client, [], { core: null, prefix });
  }

  async #open(client: Remote, clusters: ReadonlyMap<StoreName, Cluster>): Promise<void> {
    for (const [name, cluster] of clusters) {
      const { servers } = cluster;
      const kind = name === 'beside' ? 'ours' : name;
      await client.call('open', { name, kind, place: this.#identities['client'], servers });
      await cluster.leader();
    }
  }

  async #ours(differences: Partial<OurOptions> = {}): Promise<OurCluster> {
    const folder = await this.#folder('ours');
    return await startOurs({
      place: this.#place,
      program: this.#programs.server,
      identities: this.#identities,
      folder,
      settings: this.#options.settings,
      ...differences,
    });
  }

  async #etcd(
    where: { equal?: boolean; network?: Network | null; ask?: EtcdOptions['ask'] } = {},
  ): Promise<Cluster> {
    const { equal = false, network = null, ask } = where;
    const folder = await this.#folder('etcd');
    const timings = equal ? equalTimings : null;
    return await startEtcd({ place: this.#place, surroundings: inside(network), ask, folder, timings });
  }

  async #bare(): Promise<Cluster> {
    const folder = await this.#folder('bare');
    const { bare: program } = this.#programs;
    return await startBare({ place: this.#place, program, identities: this.#identities, folder });
  }

  async #folder(name: string): Promise<string> {
    const folder = join(this.#place.folder, `${name}-${this.#folders++}`);
    await rm(folder, { recursive: true, force: true });
    await mkdir(folder, { recursive: true });
    for (const server of serverNames) await mkdir(join(folder, server), { mode: 0o700 });
    return folder;
  }
}
