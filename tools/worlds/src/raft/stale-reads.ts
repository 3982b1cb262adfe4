/**
 * Checks bounded-staleness reads. They are sent to any replica, even if it is partitioned, suspended or far behind. The response
 * must contain everything that had been observed before the bound began, by the true time, which no replica knows.
 */
import type { World } from '@cluster/sim';
import type { RaftReplica } from '@cluster/raft/internal';
import { ofRead } from '../subjects.ts';
import type { History } from './history.ts';

const boundsMs = [20, 100, 400] as const;
// How slow a clock of the simulator may run, and, as a share of an election timeout, how far a suspended clock may lag
// before that is noticed.
const driftMax = 0.04;
const unnoticedShare = 0.05;

export interface StaleReadsOptions {
  readonly nodes: readonly string[];
  readonly replicas: ReadonlyMap<string, RaftReplica>;
  readonly history: History;
  /** The mean time between two reads. */
  readonly everyMs: number;
  /** The bound that is sent to the replicas. Only a planted bug makes it differ from the bound that is checked. */
  readonly asked: (boundMs: number) => number;
}

export class StaleReads {
  readonly #world: World;
  readonly #options: StaleReadsOptions;

  constructor(world: World, options: StaleReadsOptions) {
    this.#world = world;
    this.#options = options;
  }

  begin(untilMs: number): void {
    const world = this.#world;
    const { prng } = world;
    world.after(prng.exponential(this.#options.everyMs), () => {
      if (world.nowMs > untilMs) return;
      this.#ask(prng.pick(this.#options.nodes) ?? '', prng.pick(boundsMs) ?? 100);
      this.begin(untilMs);
    });
  }

  #ask(node: string, boundMs: number): void {
    const world = this.#world;
    const { replicas, history, asked } = this.#options;
    const replica = replicas.get(node);
    if (replica === undefined || !world.isUp(node) || world.isPaused(node)) return;
    const spanMs = replica.config.electionTimeoutMinMs;
    const unnoticedMs = unnoticedShare * (boundMs + 2 * spanMs);
    const sinceMs = world.nowMs - (boundMs + unnoticedMs) / (1 - driftMax);
    const due = history.observedBy(sinceMs);
    const latest = history.observedIndex;
    const subject = ofRead(node, world.nowMs);
    replica.read(
      (outcome) => {
        if (!outcome.ok) return;
        world.counters.add('staleReads');
        if (outcome.value < latest) world.counters.add('staleAnswers');
        if (outcome.value >= due && replica.core.appliedIndex >= outcome.value) return;
        world.fail(
          'a stale read is within its bound',
          `${node} read at ${outcome.value}, by ${boundMs} ms stale, where ${due} was observed before that`,
          subject,
        );
      },
      { staleMsMax: asked(boundMs) },
    );
  }
}
