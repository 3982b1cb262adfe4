/** A SWIM pool of any size in the simulator: members as shipped, over datagrams and streams, on a quiet network. */
import { MetricsRegistry } from '@cluster/core';
import { type NodePorts, World } from '@cluster/sim';
import { type MemberHappening, SwimEngine } from '@cluster/swim/internal';
import { parseSwimConfig } from '@cluster/swim/support';

const port = 7946;
const lookEveryMs = 100;

export interface PoolOptions {
  readonly seed: number;
  readonly size: number;
  /** The members' configuration, apart from name and address. */
  readonly config?: Omit<Parameters<typeof parseSwimConfig>[0], 'name' | 'bind'>;
  /**
   * All members know each other at the start, as in a converged pool. Default: false: members join through the first one, and have
   * yet to learn of each other.
   */
  readonly formed?: boolean;
  /** All members start within this time: the first one accepts a limited number of concurrent joins. Default: 20 ms per member. */
  readonly startWithinMs?: number;
}

export class SwimPool {
  readonly world: World;
  /** Of all that have ever been members. */
  readonly names: string[];
  readonly engines = new Map<string, SwimEngine>();
  readonly #metrics = new Map<string, MetricsRegistry>();
  readonly #options: PoolOptions;
  readonly #listeners: ((observer: string, event: MemberHappening) => void)[] = [];

  constructor(options: PoolOptions) {
    this.#options = options;
    this.world = new World({ seed: options.seed, network: {} });
    this.names = Array.from({ length: options.size }, (_, i) => `n${i + 1}`);
    const { formed = false } = options;
    for (const name of this.names) this.world.spawn(name, (ports) => this.#boot(ports, formed));
    if (formed) this.#form();
  }

  /** Starts another member, which joins. */
  add(name: string): void {
    this.names.push(name);
    this.world.spawn(name, (ports) => this.#boot(ports, false));
  }

  /** Subscribes to the events of every member. */
  onEvent(listener: (observer: string, event: MemberHappening) => void): void {
    this.#listeners.push(listener);
  }

  /** All run, and list all others alive. */
  get isWhole(): boolean {
    if (this.engines.size < this.names.length) return false;
    return [...this.engines.values()].every(({ counts }) => counts.alive === this.names.length - 1);
  }

  /** Converged, and no member considers itself slow: earlier faults have no remaining effect. */
  get isWell(): boolean {
    return this.isWhole && this.names.every((name) => this.metric(name, 'local_health_score') === 0);
  }

  /** Of the process that runs now, or ran last. */
  metric(name: string, metric: string): number {
    return this.#metrics.get(name)?.value(metric) ?? 0;
  }

  /** Advances time until the condition holds; polls only at intervals, for large pools. @throws Error on timeout. */
  await(what: string, holds: () => boolean, withinMs: number): void {
    const limitMs = this.world.nowMs + withinMs;
    while (!holds()) {
      if (this.world.nowMs >= limitMs) throw new Error(`${what}: not within ${withinMs} ms`);
      this.world.runFor(lookEveryMs);
    }
  }

  /** Kills a member's process without notice. */
  kill(name: string): void {
    this.world.crash(name);
    this.engines.delete(name);
  }

  #form(): void {
    if (!this.world.runWhileNot(() => this.engines.size === this.names.length, lookEveryMs))
      throw new Error('a member has not started');
    const records = [...this.engines.values()].flatMap((engine) => engine.records());
    for (const engine of this.engines.values()) engine.introduce(records);
  }

  /** @param formed it is introduced to the others on its first start, and joins on restarts. */
  #boot(ports: NodePorts, formed: boolean): { stop: () => void } {
    const { name, host, clock, datagrams, streams, seed, tracer, incarnation } = ports;
    const isIntroduced = formed && incarnation === 1;
    const config = parseSwimConfig({ ...this.#options.config, name, bind: { host, port } });
    const metrics = new MetricsRegistry();
    this.#metrics.set(name, metrics);
    const engine = new SwimEngine(config, { clock, datagrams, streams, seed, tracer, metrics });
    engine.onEvent((event) => {
      for (const listener of this.#listeners) listener(name, event);
    });
    // The first member is the seed of all others.
    const seeds = [{ host: this.world.addressOf(this.names[0] as string), port }];
    const join = (): void =>
      void engine.join(seeds, (outcome) => {
        if (!outcome.ok) clock.setTimer(1000, join);
      });
    const isAtOnce = isIntroduced || name === this.names[0] || this.world.nowMs > 0;
    clock.setTimer(isAtOnce ? 0 : this.world.prng.float() * this.#startWithinMs, () =>
      engine.start(() => {
        this.engines.set(name, engine);
        if (name !== this.names[0] && !isIntroduced) join();
      }),
    );
    return { stop: () => engine.stop() };
  }

  get #startWithinMs(): number {
    return this.#options.startWithinMs ?? 20 * this.#options.size;
  }
}
