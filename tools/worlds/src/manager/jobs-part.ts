/** Tests `singleton()` and `once()`: every node campaigns for one singleton job, and calls `once()` at every tick of a schedule. */
import { type Clock, Prng, silentLogger } from '@cluster/core';
import type { SingletonRun } from '@cluster/leases';
import {
  OnceKeys,
  type OnceKeysOptions,
  onceRecord,
  Singletons,
  type SingletonsOptions,
} from '@cluster/leases/internal';
import type { Frame, ManagerNode, Part, PartKind } from './frame.ts';

/** Changes the ports of a node's jobs. */
export interface JobsMutant {
  readonly once?: (ports: OnceKeysOptions) => Partial<OnceKeysOptions>;
  readonly singleton?: (ports: SingletonsOptions) => Partial<SingletonsOptions>;
}

export const jobInvariants = {
  oneRunner: 'a singleton job runs on one node at a time',
  aborted: 'a singleton job is aborted when its lock is lost',
  atMostOnce: 'a key runs at most once',
  winnerRuns: 'the caller that wins a key does not skip it',
  notLost: 'a key runs unless a caller crashed or got an error',
} as const;

const tickMs = 250;
/** The nodes call `once()` for a tick up to this much later. */
const skewMs = 200;
/** Short enough for keys to expire while the faults last. */
const rememberMs = 1200;
const sweepMs = 300;
const workMs = 40;

export const jobsWith = (mutant: JobsMutant): PartKind => ({
  name: 'jobs',
  mustHappen: [
    'singletonRuns',
    'singletonsAborted',
    'singletonsThrew',
    'keysRun',
    'keysSkipped',
    'keysUndecided',
  ],
  make: (frame) => new JobsPart(frame, mutant),
});

export const jobs = jobsWith({});

interface Tick {
  runs: number;
  /** The calls that have neither run nor skipped the job. */
  undecided: number;
}

class JobsPart implements Part {
  readonly #frame: Frame;
  readonly #mutant: JobsMutant;
  readonly #ticks = new Map<number, Tick>();
  readonly #runs = new Map<ManagerNode, SingletonRun>();
  /** Stops the campaign of each node. */
  readonly #campaigns = new Map<string, () => void>();
  #fencingToken = 0;
  #isStopping = false;

  constructor(frame: Frame, mutant: JobsMutant) {
    this.#frame = frame;
    this.#mutant = mutant;
  }

  boot(node: ManagerNode): void {
    const prng = Prng.fromSeed(node.ports.seed, 'jobs');
    this.#campaigns.delete(node.name);
    if (!this.#isStopping) this.#campaign(node, prng);
    this.#schedule(node, prng);
  }

  check(): void {
    const runners = this.#runners();
    if (runners.length > 1)
      this.#frame.world.fail(jobInvariants.oneRunner, `it runs at ${runners.join(' and ')}`);
  }

  open(): string | null {
    if (!this.#isStopping && this.#runners().length === 0) return 'no node runs the singleton job';
    this.#isStopping = true;
    if (this.#campaigns.size > 0) return `${[...this.#campaigns.keys()].join()} still campaign`;
    const { truth, world } = this.#frame;
    const { entries } = truth.records.read([onceRecord.prefix]);
    if (entries.length > 0) return `${entries.length} keys have not expired`;
    for (const [key, { runs, undecided }] of this.#ticks)
      if (runs === 0 && undecided === 0)
        world.fail(jobInvariants.notLost, `every caller skipped tick ${key}`);
    return null;
  }

  #runners(): readonly string[] {
    const { world, nodes } = this.#frame;
    const runners: string[] = [];
    for (const [node, run] of this.#runs)
      if (nodes.get(node.name) !== node || !world.isUp(node.name)) this.#runs.delete(node);
      else if (!world.isPaused(node.name) && run.isHeld()) runners.push(node.name);
    return runners;
  }

  #portsOf({ name, ports }: ManagerNode): Pick<OnceKeysOptions, 'nodeId' | 'clock' | 'tracer' | 'onBug'> {
    const onBug = (error: unknown): void =>
      this.#frame.world.fail('no core throws', `${name}: ${String(error)}`);
    return { nodeId: name, clock: ports.clock, tracer: ports.tracer, onBug };
  }

  #campaign(node: ManagerNode, prng: Prng): void {
    const { world, faultsEndMs } = this.#frame;
    const { clock } = node.ports;
    const { lease, leases } = node.coordination;
    const ports = { ...this.#portsOf(node), lease, claims: leases.claims, logger: silentLogger };
    let isUnsettled = false;
    const stop = new Singletons({ ...ports, ...this.#mutant.singleton?.(ports) }).start('singleton', {
      run: (run, settled) => {
        if (isUnsettled) world.fail(jobInvariants.oneRunner, `two runs overlap at ${node.name}`);
        if (run.fencingToken <= this.#fencingToken)
          world.fail('fences only rise', `${run.fencingToken} follows ${this.#fencingToken}`);
        this.#fencingToken = run.fencingToken;
        this.#runs.set(node, run);
        world.counters.add('singletonRuns');
        this.#watch(node.name, clock, run, 0);
        isUnsettled = true;
        const settle = (failure?: { readonly error: unknown }): void => {
          isUnsettled = false;
          settled(failure);
        };
        run.signal.addEventListener('abort', () => {
          this.#runs.delete(node);
          world.counters.add('singletonsAborted');
          if (isUnsettled) clock.setTimer(prng.exponential(workMs), () => settle());
        });
        const ending = prng.pick(['returns', 'throws', 'waits for its signal']);
        if (ending === 'waits for its signal' || world.nowMs >= faultsEndMs) return;
        clock.setTimer(prng.exponential(5 * workMs), () => {
          if (run.signal.aborted) return;
          if (ending === 'throws') world.counters.add('singletonsThrew');
          settle(ending === 'throws' ? { error: new Error('the job failed') } : undefined);
        });
      },
      stopped: () => this.#campaigns.delete(node.name),
    });
    this.#campaigns.set(node.name, stop);
    const stopAtEnd = (): void => (this.#isStopping ? stop() : void clock.setTimer(tickMs, stopAtEnd));
    stopAtEnd();
  }

  /** @param misses polls in a row that found the lock lost. The first timer after a pause may precede the abort. */
  #watch(name: string, clock: Clock, run: SingletonRun, misses: number): void {
    if (run.signal.aborted) return;
    if (misses > 3) return this.#frame.world.fail(jobInvariants.aborted, `it continues at ${name}`);
    clock.setTimer(workMs, () => this.#watch(name, clock, run, run.isHeld() ? 0 : misses + 1));
  }

  #schedule(node: ManagerNode, prng: Prng): void {
    const { world, faultsEndMs } = this.#frame;
    const { clock, wallClock, incarnation } = node.ports;
    const { controlStore, records } = node.coordination;
    const ports = {
      ...this.#portsOf(node),
      wallClock,
      controlStore,
      records,
      sweepMs,
      randomId: () => String(incarnation),
    };
    const keys = new OnceKeys({ ...ports, ...this.#mutant.once?.(ports) });
    keys.expiry.start();
    const lateMs = prng.float() * skewMs;
    let lastKey = -1;
    const call = (): void => {
      if (world.nowMs >= faultsEndMs) return;
      clock.setTimer(tickMs, call);
      const key = Math.floor((world.nowMs - lateMs) / tickMs);
      if (key <= lastKey) return;
      lastKey = key;
      const tick = this.#ticks.get(key) ?? { runs: 0, undecided: 0 };
      this.#ticks.set(key, tick);
      tick.undecided++;
      keys.claim({ name: 'cron', key: String(key), rememberMs, timeoutMs: Infinity }, (outcome) => {
        if (!outcome.ok) return world.counters.add('keysUndecided');
        tick.undecided--;
        const winner = onceRecord.tryDecode(
          this.#frame.truth.records.get(onceRecord.key(`cron/${key}.`)),
        )?.by;
        if (!outcome.value && winner?.startsWith(`${node.name}.${incarnation}.`) === true)
          world.fail(jobInvariants.winnerRuns, `${node.name} skips tick ${key}`);
        world.counters.add(outcome.value ? 'keysRun' : 'keysSkipped');
        if (outcome.value && ++tick.runs > 1)
          world.fail(jobInvariants.atMostOnce, `tick ${key} runs again at ${node.name}`);
      });
    };
    clock.setTimer(lateMs, call);
  }
}
