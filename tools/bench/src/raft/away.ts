/**
 * What a long follower outage costs the other nodes, and how the follower catches up: it is killed, the others continue for a given
 * number of entries, and then it restarts, behind the start of the leader's log. Puts never stop.
 */
import { raftConfigSchema } from '@cluster/raft';
import type { Remote } from '../process/remote.ts';
import type { BenchRow, Expectation } from '../result.ts';
import { quantile, ascending, summarize } from '../statistics.ts';
import type { RaftLoad, RaftLoadResult } from './client-program.ts';
import { type OurCluster, serverNames } from './clusters.ts';

export interface AwayOptions {
  readonly cluster: OurCluster;
  readonly client: Remote;
  readonly entries: number;
  /** Total number of distinct keys. */
  readonly keys: number;
  readonly sliceMs: number;
  readonly clients: number;
  readonly valueBytes: number;
  readonly say: (line: string) => void;
  /** Where to write CPU profiles of the catch-up. */
  readonly profile?: string | undefined;
}

export interface AwayResult {
  /** Puts/s, slice by slice. */
  readonly whole: readonly number[];
  readonly away: readonly number[];
  readonly returning: readonly number[];
  readonly after: readonly number[];
  readonly returnMs: number;
  /** Time until it has read its own log, and until it has installed the snapshot. */
  readonly startedMs: number;
  readonly installedMs: number;
  readonly entriesAway: number;
  readonly snapshotBytes: number;
  readonly bySnapshot: boolean;
  /** Peak size of the leader's log while the follower was down or catching up, in bytes. */
  readonly logBytes: number;
  /** Resident memory of the leader, in bytes: with all nodes up, and the peak since. */
  readonly memory: { readonly whole: number; readonly most: number };
}

const wholeSlices = 8;
// The follower has caught up when it lags only by the entries in flight.
const levelEntries = 1000;
const patienceMs = 120_000;
const mebi = 1024 * 1024;

export class AwayRun {
  readonly #options: AwayOptions;
  readonly #leader: string;
  readonly #absent: string;
  #logBytes = 0;
  #memory = 0;

  private constructor(options: AwayOptions, leader: string) {
    this.#options = options;
    this.#leader = leader;
    this.#absent = serverNames.find((name) => name !== leader) as string;
  }

  static async measure(options: AwayOptions): Promise<AwayResult> {
    return await new AwayRun(options, await options.cluster.leader()).#measure();
  }

  async #measure(): Promise<AwayResult> {
    const { cluster, entries, keys, say, profile } = this.#options;
    const leader = this.#leader;
    // Write every key once and warm up the JIT before measuring.
    const filled = await this.#slices(async () => (await this.#commitIndex()) < keys * 1.2);
    say(`away: ${filled.length} runs to begin with`);
    const whole = await this.#slices((done) => done < wholeSlices);
    const memoryWhole = await cluster.memory(leader);
    const leftAt = await this.#commitIndex();
    await cluster.kill(this.#absent);
    const away = await this.#slices(async () => (await this.#commitIndex()) - leftAt < entries);
    const entriesAway = (await this.#commitIndex()) - leftAt;
    say(`away: for ${entriesAway} entries, ${Math.round(quantile(ascending(away), 0.5))} puts/s`);
    let returned = false;
    let [startedMs, installedMs, returnMs] = [0, 0, 0];
    const begunMs = performance.now();
    const comeBack = async (): Promise<void> => {
      await cluster.restart(this.#absent);
      startedMs = performance.now() - begunMs;
      while (!(await this.#isLevel())) {
        const { snapshot } = await cluster.status(this.#absent);
        if (installedMs === 0 && (snapshot?.index ?? 0) > leftAt) installedMs = performance.now() - begunMs;
        if (performance.now() - begunMs > patienceMs)
          throw new Error(`not caught up within ${patienceMs} ms`);
      }
    };
    const back = comeBack().finally(() => {
      returnMs = performance.now() - begunMs;
      returned = true;
    });
    const load = (): Promise<number[]> => this.#slices(() => !returned);
    const returning =
      profile === undefined
        ? await load()
        : await cluster.profiledOne(leader, `${profile}/raft-return-leader.cpuprofile`, load);
    await back;
    const { snapshot, firstIndex } = await cluster.status(this.#absent);
    say(
      `away: caught up after ${returnMs.toFixed(0)} ms, puts/s meanwhile: ${returning.map(Math.round).join(' ')}`,
    );
    const after = await this.#slices((done) => done < wholeSlices);
    return {
      whole,
      away,
      returning,
      after,
      startedMs,
      installedMs,
      returnMs,
      entriesAway,
      snapshotBytes: snapshot?.bytes ?? 0,
      bySnapshot: snapshot !== null && firstIndex > leftAt,
      logBytes: this.#logBytes,
      memory: { whole: memoryWhole, most: this.#memory },
    };
  }

  /** Runs slices of puts while `goOn` returns true. @returns puts/s of each slice. */
  async #slices(goOn: (done: number) => boolean | Promise<boolean>): Promise<number[]> {
    const { client, clients, keys, sliceMs, valueBytes } = this.#options;
    const load: RaftLoad = {
      store: 'ours',
      server: this.#leader,
      kind: 'put',
      clients,
      valueBytes,
      warmMs: 0,
      runMs: sliceMs,
      keysPerClient: Math.ceil(keys / clients),
    };
    const rates: number[] = [];
    while (await goOn(rates.length)) {
      const { perSecond, failed } = await client.call<RaftLoadResult>('run', load);
      if (failed > 0) throw new Error(`${failed} puts were not acknowledged`);
      rates.push(perSecond);
      await this.#look();
    }
    return rates;
  }

  async #look(): Promise<void> {
    const { cluster } = this.#options;
    const { logBytes } = await cluster.status(this.#leader);
    this.#logBytes = Math.max(this.#logBytes, logBytes);
    this.#memory = Math.max(this.#memory, await cluster.memory(this.#leader));
  }

  async #commitIndex(): Promise<number> {
    return (await this.#options.cluster.status(this.#leader)).commitIndex;
  }

  async #isLevel(): Promise<boolean> {
    const { cluster } = this.#options;
    await new Promise((resolve) => setTimeout(resolve, 50));
    const committed = await this.#commitIndex();
    return (await cluster.status(this.#absent)).appliedIndex >= committed - levelEntries;
  }
}

export function awayRows(result: AwayResult): BenchRow[] {
  const { whole, away, returning, after, returnMs, entriesAway, logBytes, memory, snapshotBytes } = result;
  const { startedMs, installedMs } = result;
  const common = { limit: null, peers: {}, ratioToLimit: null };
  const rate = (name: string, rates: readonly number[]): BenchRow => {
    // Over the whole period, as the client sees it.
    const ours = rates.reduce((sum, one) => sum + one, 0) / rates.length;
    const { spread } = summarize(rates);
    return { case: `puts, ${name}`, unit: 'puts/s', higherIsBetter: true, ours, spread, ...common };
  };
  const one = (name: string, unit: string, ours: number, higherIsBetter = false): BenchRow => ({
    case: name,
    unit,
    higherIsBetter,
    ours,
    spread: 0,
    ...common,
  });
  const rates = [
    rate('all three up', whole),
    rate(`one down for ${entriesAway} entries`, away),
    rate('while it returns', returning),
    rate('all three up again', after),
  ];
  const of = (at: number): number => rates[at]?.ours ?? 0;
  return [
    ...rates,
    one('puts during catch-up, relative to all three up', '%', (100 * of(2)) / of(0), true),
    one('puts during catch-up, relative to one down', '%', (100 * of(2)) / of(1), true),
    one('catch-up, until the WAL is replayed', 'ms', startedMs),
    one('catch-up, until the snapshot is installed', 'ms', installedMs),
    one('catch-up, total', 'ms', returnMs),
    one('snapshot size', 'MiB', snapshotBytes / mebi),
    one("peak size of the leader's log", 'MiB', logBytes / mebi),
    one("leader's memory, all three up", 'MiB', memory.whole / mebi),
    one("leader's memory, peak", 'MiB', memory.most / mebi),
  ];
}

export function awayExpectations({ bySnapshot, logBytes }: AwayResult): Expectation[] {
  const { logBytesMax } = raftConfigSchema.parse({ nodeId: 'n1', voters: [...serverNames] });
  return [
    { what: 'the follower caught up from a snapshot', held: bySnapshot },
    { what: "the leader's log stayed within logBytesMax", held: logBytes <= logBytesMax },
  ];
}
