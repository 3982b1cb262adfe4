/**
 * Messaging speed: `@cluster/transport` as shipped, paired with raw TLS with the same codec, and compared with other libraries.
 * Every contender has its own two processes, so that one contender's JIT feedback does not slow down another. Or against `before`:
 * the same program with the packages of another checkout, instead of the baseline and the peers.
 */
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { bundle, freePorts, hasCommand } from '@cluster/programs';
import { transportConfigSchema } from '@cluster/transport';
import { machine } from '../machine.ts';
import { inShortTurns, inTurn } from '../measure.ts';
import { otherCheckout } from '../process/other-checkout.ts';
import { type Foreign, Workplace } from '../process/workplace.ts';
import { type BenchResult, type BenchRow, type Expectation, pairedRow, slowerThanBefore } from '../result.ts';
import { type Interval, medianInterval, quartiles } from '../statistics.ts';
import { type LoadCase, loadCases, type Reading } from './cases.ts';
import {
  type Identities,
  type IdleCost,
  issueIdentities,
  Pair,
  type PairOptions,
  type RunResult,
  type TransportPrograms,
} from './pair.ts';
import {
  stoppedReader,
  type StoppedReaderOptions,
  type StoppedReaderPrograms,
} from './stopped-reader/case.ts';

export interface TransportBenchOptions {
  /** Pairs of ours and raw TLS. */
  readonly rounds: number;
  readonly peerRounds: number;
  /** How long a process runs new code before it counts as warm. Its JIT compiler shares its core. */
  readonly compileMs: number;
  readonly warmMs: number;
  readonly runMs: number;
  /** These times are divided into this many slices. */
  readonly turns: number;
  readonly idleConnections: number;
  readonly idleTrials: number;
  /** How long the CPU use of idle connections is measured. */
  readonly idleWatchMs: number;
  readonly stoppedReader: StoppedReaderOptions;
  /** Which of `transportCases`. */
  readonly cases: readonly string[];
  readonly peers: readonly string[];
  /** Another checkout. Ours is compared with its packages alone, and everything is measured in as many pairs as there are rounds. */
  readonly beside?: string;
  /** Where to write CPU profiles of ours and the baseline, from extra runs after the last round. */
  readonly profile?: string;
}

export const transportCases: readonly string[] = [
  ...loadCases.map(({ name }) => name),
  'cold',
  'large-heap',
  'idle',
  'stopped-reader',
];

export const transportDefaults: TransportBenchOptions = {
  rounds: 12,
  peerRounds: 3,
  compileMs: 6000,
  warmMs: 150,
  runMs: 500,
  turns: 4,
  idleConnections: 250,
  idleTrials: 3,
  // Three times the silence after which a connection is pinged.
  idleWatchMs: 9000,
  stoppedReader: { trials: 3, offeredBytes: 1024 * 1024 * 1024, stoppedMs: 5000 },
  cases: transportCases,
  peers: [
    'ours-lent',
    'ours-objects',
    'tls-fresh',
    'tls-objects',
    'net',
    'http2',
    'grpc-js',
    'nats.js',
    'yamux',
  ],
};

/** A smoke test that takes seconds; its figures are unreliable. */
export const transportQuick: TransportBenchOptions = {
  rounds: 2,
  peerRounds: 1,
  compileMs: 240,
  warmMs: 30,
  runMs: 60,
  turns: 1,
  idleConnections: 10,
  idleTrials: 1,
  idleWatchMs: 100,
  stoppedReader: { trials: 1, offeredBytes: 96 * 1024 * 1024, stoppedMs: 500 },
  // To start processes again and again takes long.
  cases: transportCases.filter((name) => name !== 'cold' && name !== 'large-heap'),
  peers: transportDefaults.peers,
};

const source = (name: string): string => fileURLToPath(new URL(name, import.meta.url));

type Programs = TransportPrograms & StoppedReaderPrograms;

const sources = {
  server: source('./server-program.ts'),
  client: source('./client-program.ts'),
  reader: source('./stopped-reader/reader-program.ts'),
  sender: source('./stopped-reader/sender-program.ts'),
} as const;

/** @param say receives progress messages. */
export function benchTransport(
  options: TransportBenchOptions,
  say: (line: string) => void = () => undefined,
): Promise<BenchResult> {
  const { beside, idleConnections } = options;
  return Workplace.use(async (place) => {
    const packagesOf = beside === undefined ? null : otherCheckout(beside);
    const outdir = join(place.folder, 'programs');
    const ours = await bundle({ programs: sources, outdir });
    const before =
      packagesOf === null
        ? null
        : await bundle({ programs: sources, outdir: `${outdir}-before`, packagesOf });
    const bench = new TransportBench(
      place,
      { ours, before },
      await issueIdentities(idleConnections),
      before === null ? options : inPairs(options),
      say,
    );
    await bench.loads();
    await bench.cold();
    await bench.largeHeap();
    await bench.idle();
    await bench.stoppedReader();
    return bench.result();
  });
}

/** Measures every case equally often, and without peers. */
const inPairs = (options: TransportBenchOptions): TransportBenchOptions => ({
  ...options,
  peers: [],
  idleTrials: options.rounds,
  stoppedReader: { ...options.stoppedReader, trials: options.rounds },
});

/** `before`: with the packages of another checkout. */
interface Bundles {
  readonly ours: Programs;
  readonly before: Programs | null;
}

/** The figures of all rounds, by contender. */
type Runs = Readonly<Record<string, readonly number[]>>;
type Samples = Map<string, RunResult[][]>;

/** A peer that is neither ours nor raw TLS. It gets fewer rounds. */
const isForeign = (name: string): boolean => !/^(ours|tls)/.test(name);
/** Ours, where V8 lets the heap grow further between two full collections. */
const withRoom = 'ours-room';
/** Raw TLS that notices a silent peer as soon as ours does. */
const pinged = 'tls-ping';

class TransportBench {
  readonly #place: Workplace;
  readonly #programs: Bundles;
  /** What ours is compared with, pair by pair. */
  readonly #rival: 'tls' | 'before';
  readonly #identities: Identities;
  readonly #options: TransportBenchOptions;
  readonly #say: (line: string) => void;
  /** By contender, by case, by round. */
  readonly #samples: Samples = new Map();
  readonly #furtherRows: BenchRow[] = [];
  readonly #idle = new Map<string, IdleCost[]>();
  readonly #stoppedRows: BenchRow[] = [];
  readonly #expectations: Expectation[] = [];
  readonly #notes: string[] = [];
  readonly #cases: readonly LoadCase[];
  readonly #measuresIdle: boolean;

  constructor(
    place: Workplace,
    programs: Bundles,
    identities: Identities,
    options: TransportBenchOptions,
    say: (line: string) => void,
  ) {
    this.#place = place;
    this.#programs = programs;
    this.#rival = programs.before === null ? 'tls' : 'before';
    this.#identities = identities;
    this.#options = options;
    this.#say = say;
    this.#cases = loadCases.filter(({ name }) => options.cases.includes(name));
    this.#measuresIdle = options.cases.includes('idle');
  }

  /** Two processes of the same program differ by as much as two programs, so each round has new ones. */
  async loads(): Promise<void> {
    if (this.#cases.length === 0) return;
    const { rounds, peerRounds, peers } = this.#options;
    const broker = peers.includes('nats.js') ? await this.#startBroker() : null;
    if (peers.includes('nats.js') && broker === null) this.#skip('nats.js', 'nats-server');
    for (let round = 0; round < rounds; round++) {
      const pairs = await this.#connectedPairs(round);
      for (const name of peers) {
        if ((isForeign(name) && round >= peerRounds) || (name === 'nats.js' && broker === null)) continue;
        if (round === 0) this.#say(`peer ${name}`);
        pairs.set(name, await this.#connected(name, { env: { NATS_URL: broker?.url ?? '' } }));
      }
      this.#say(`round ${round + 1} of ${rounds}`);
      for (const loadCase of this.#cases) await this.#sample(pairs, loadCase);
      if (round === rounds - 1) await this.#profile(pairs);
      await stopAll(pairs);
    }
    await broker?.process.kill('SIGKILL');
  }

  /** The order alternates, also for starting the processes: a process that waits for the others is slower afterwards. */
  #order(round: number): readonly string[] {
    return inTurn(['ours', this.#rival], round);
  }

  async #connectedPairs(round: number): Promise<Map<string, Pair>> {
    const pairs = new Map<string, Pair>();
    for (const name of this.#order(round)) pairs.set(name, await this.#connected(name));
    return pairs;
  }

  /** The first moments of new processes, before the JIT has warmed up. */
  async cold(): Promise<void> {
    const { cases, rounds, peers, runMs } = this.#options;
    if (!cases.includes('cold')) return;
    this.#say(`new processes, ${rounds} times`);
    const load = { kind: 'posts', payloadBytes: 256, inFlight: 0, warmMs: 0, runMs: 2 * runMs } as const;
    const rates: Record<string, number[]> = {};
    for (let round = 0; round < rounds; round++) {
      for (const name of inTurn(['ours', this.#rival, ...peers.filter((peer) => !isForeign(peer))], round)) {
        const pair = await this.#connected(name);
        (rates[name] ??= []).push((await pair.run(load)).perSecond);
        await pair.stop();
      }
    }
    this.#addRow(`one-way 256 B, first ${load.runMs} ms of new processes`, 'messages/s', rates);
  }

  /** In such a process, fresh memory for messages makes V8 run full collections. How often, differs from process to process. */
  async largeHeap(): Promise<void> {
    const { cases, rounds, peers, compileMs, runMs } = this.#options;
    if (!cases.includes('large-heap')) return;
    this.#say(`processes with a large heap, ${rounds} times`);
    const names = ['ours', this.#rival, ...peers.filter((name) => !isForeign(name))];
    if (this.#rival !== 'before') names.push(withRoom);
    const sizes = { '64 KiB': 65_536, '1 MiB': 1_048_576 };
    const rates: Record<string, Record<string, number[]>> = {};
    for (let round = 0; round < rounds; round++) {
      for (const name of inTurn(names, round)) {
        const nodeFlags = ['--expose-gc', ...(name === withRoom ? ['--heap-growing-percent=200'] : [])];
        const pair = await this.#connected(name === withRoom ? 'ours' : name, { nodeFlags });
        await pair.run({ kind: 'posts', payloadBytes: 65_536, inFlight: 0, warmMs: 0, runMs: 2 * runMs });
        await pair.fillHeaps();
        // Ours needs some full collections to see what is going on.
        await pair.run({ kind: 'posts', payloadBytes: 65_536, inFlight: 0, warmMs: 0, runMs: compileMs });
        for (const [size, payloadBytes] of Object.entries(sizes)) {
          const { perSecond } = await pair.run({
            kind: 'posts',
            payloadBytes,
            inFlight: 0,
            warmMs: runMs,
            runMs,
          });
          ((rates[size] ??= {})[name] ??= []).push((perSecond * payloadBytes) / 1e9);
        }
        await pair.stop();
      }
    }
    for (const [size, ofSize] of Object.entries(rates))
      this.#addRow(`bulk ${size}, 40 MB of live objects`, 'GB/s', ofSize);
  }

  #addRow(name: string, unit: string, rates: Runs): void {
    this.#furtherRows.push(...this.#rowsOf({ case: name, unit, higherIsBetter: true }, rates));
  }

  /** A row for ours, and one for ours with `ObjectCodec` if that was measured. */
  #rowsOf(names: Omit<Reading, 'read'>, runs: Runs): BenchRow[] {
    const { ours = [], [this.#rival]: limit = [], 'ours-objects': objects, ...peers } = runs;
    const row = { ...names, limit, peers, interval: this.#interval };
    const rows = [pairedRow({ ...row, ours })];
    if (objects !== undefined)
      rows.push(pairedRow({ ...row, case: `${names.case}, ObjectCodec`, ours: objects }));
    return rows;
  }

  async idle(): Promise<void> {
    const { idleTrials, idleConnections, idleWatchMs } = this.#options;
    if (!this.#measuresIdle) return;
    this.#say(`idle connections, ${idleTrials} times ${idleConnections} of each`);
    for (let trial = 0; trial < idleTrials; trial++) {
      for (const name of [...this.#order(trial), ...(this.#rival === 'tls' ? [pinged] : [])]) {
        const pair = await this.#start(name, { nodeFlags: ['--expose-gc'] });
        const cost = await pair.idle(this.#identities, idleWatchMs);
        this.#idle.set(name, [...(this.#idle.get(name) ?? []), cost]);
        await pair.stop();
      }
    }
  }

  async stoppedReader(): Promise<void> {
    const { cases, stoppedReader: options } = this.#options;
    if (!cases.includes('stopped-reader')) return;
    this.#say(`a reader that stops, ${options.trials} times`);
    const { rows, expectations } = await stoppedReader(
      this.#place,
      this.#programs,
      this.#identities,
      options,
    );
    this.#stoppedRows.push(...rows);
    this.#expectations.push(...expectations);
  }

  #skip(peer: string, program: string): void {
    const why = `${program} is not installed here`;
    if (process.env['CI'] !== undefined) throw new Error(`The peer ${peer} is missing: ${why}.`);
    this.#notes.push(`1 peer skipped: ${peer}, for ${why}.`);
  }

  result(): BenchResult {
    const {
      rounds,
      peerRounds,
      compileMs,
      warmMs,
      runMs,
      idleConnections,
      idleTrials,
      idleWatchMs,
      stoppedReader,
      beside,
    } = this.#options;
    const rows = [
      ...this.#cases.flatMap((loadCase, i) => this.#rows(loadCase, i)),
      ...this.#furtherRows,
      ...(this.#measuresIdle ? this.#idleRows() : []),
      ...this.#stoppedRows,
    ];
    const notes = [...this.#notes, ...(beside === undefined ? [] : [slowerThanBefore(rows)])];
    return {
      name: 'transport',
      ...(beside === undefined ? {} : { limitName: 'before' }),
      config: {
        rounds,
        peerRounds,
        compileMs,
        warmMs,
        runMs,
        idleConnections,
        idleTrials,
        idleWatchMs,
        stoppedReader,
        ...(beside === undefined ? {} : { before: `the packages of ${beside}` }),
        pinned: this.#place.pinned ? 'server on core 0, client on core 1' : 'no',
        connections: 1,
        machine: machine(),
        ours: transportConfigSchema.parse({ nodeId: 'server', clusterName: 'bench', bind: null }),
      },
      rows,
      ...(notes.length === 0 ? {} : { notes }),
      ...(this.#expectations.length === 0 ? {} : { expectations: this.#expectations }),
    };
  }

  #rows({ readings }: LoadCase, index: number): BenchRow[] {
    return readings.flatMap(({ read, ...names }) => {
      const runs = Array.from(
        this.#samples,
        ([name, cases]) => [name, (cases[index] ?? []).map(read)] as const,
      );
      return this.#rowsOf(names, Object.fromEntries(runs));
    });
  }

  #idleRows(): BenchRow[] {
    const row = (name: string, unit: string, read: (cost: IdleCost) => number): BenchRow => {
      const of = (contender: string): number[] => (this.#idle.get(contender) ?? []).map(read);
      const [ours, limit] = [of('ours'), of(this.#rival)];
      const peers = this.#idle.has(pinged) ? { [pinged]: of(pinged) } : {};
      return pairedRow({
        case: name,
        unit,
        higherIsBetter: false,
        ours,
        limit,
        peers,
        interval: this.#interval,
      });
    };
    return [
      row('memory of an idle connection, server', 'KiB', ({ serverBytes }) => serverBytes / 1024),
      row('CPU of an idle connection, server', 'µs/s', ({ serverCpu }) => serverCpu),
      row('CPU of an idle connection, both sides', 'µs/s', ({ bothCpu }) => bothCpu),
    ];
  }

  get #interval(): Interval {
    return this.#rival === 'before' ? medianInterval : quartiles;
  }

  async #sample(pairs: ReadonlyMap<string, Pair>, loadCase: LoadCase): Promise<void> {
    const { compileMs, warmMs, runMs, turns } = this.#options;
    const firstMs = loadCase.hasNewCode === true ? compileMs : compileMs / 4;
    for (const pair of pairs.values()) await pair.run({ ...loadCase.load, warmMs: 0, runMs: firstMs });
    const load = {
      ...loadCase.load,
      warmMs: warmMs / turns,
      runMs: (runMs * (loadCase.longer ?? 1)) / turns,
    };
    const results = await inShortTurns([...pairs.keys()], turns, (name) =>
      (pairs.get(name) as Pair).run(load),
    );
    for (const [name, result] of results) {
      const cases = this.#samples.get(name) ?? this.#cases.map((): RunResult[] => []);
      this.#samples.set(name, cases);
      cases[this.#cases.indexOf(loadCase)]?.push(result);
    }
  }

  /** Extra runs that are not part of the results. */
  async #profile(pairs: ReadonlyMap<string, Pair>): Promise<void> {
    const { profile, warmMs, runMs } = this.#options;
    if (profile === undefined) return;
    await mkdir(profile, { recursive: true });
    for (const { name, load } of this.#cases) {
      for (const [contender, pair] of [...pairs].slice(0, 2)) {
        await pair.run(
          { ...load, warmMs, runMs: 4 * runMs },
          join(profile, `transport-${contender}-${name}`),
        );
      }
    }
    this.#say(`CPU profiles are in ${profile}`);
  }

  #start(name: string, how: Omit<PairOptions, 'identities'> = {}): Promise<Pair> {
    const { ours, before } = this.#programs;
    const programs = name === 'before' && before !== null ? before : ours;
    return Pair.start(this.#place, programs, name, { identities: this.#identities, ...how });
  }

  async #connected(name: string, how: Omit<PairOptions, 'identities'> = {}): Promise<Pair> {
    return await (await this.#start(name, how)).connect(this.#identities);
  }

  async #startBroker(): Promise<{ readonly url: string; readonly process: Foreign } | null> {
    if (!hasCommand('nats-server', '--version')) return null;
    const [port = 0] = await freePorts(1);
    const config = join(this.#place.folder, 'nats.conf');
    await writeFile(config, `listen: "127.0.0.1:${port}"\nmax_payload: 8MB\nmax_pending: 256MB\n`);
    const broker = this.#place.startForeign('nats-server', 'nats-server', ['-c', config], (error) => {
      throw error;
    });
    return { url: `nats://127.0.0.1:${port}`, process: broker };
  }
}

const stopAll = async (pairs: ReadonlyMap<string, Pair>): Promise<void> => {
  await Promise.all([...pairs.values()].map((pair) => pair.stop()));
};
