/** A kind of simulated world, which the `sim` command and the tests run by seed. */
import type { NetworkOptions, World } from '@cluster/sim';
import { playOut, type Scenario } from './scenario.ts';

export interface SeedOptions {
  readonly trace: boolean;
  /** Called with the world before anything happens in it. */
  readonly started: (world: World) => void;
  /** How many nodes instead of those that the seed draws. */
  readonly nodes?: number | undefined;
  /** A person watches: the world has this network, little traffic, none of the faults of its seed, and no end. */
  readonly watched?: NetworkOptions | undefined;
}

export interface SeedResult {
  readonly steps: number;
  /** How often each kind of event has happened that the seeds are to show. */
  readonly coverage: Readonly<Record<string, number>>;
}

export interface WorldKind {
  readonly name: string;
  /** The name of the bug that is injected into it. */
  readonly bug?: string;
  /** Events that must have happened after enough seeds. If one has not, the checkers have not tested it. */
  readonly mustHappen: readonly string[];
  /** @throws SimulationFailure */
  run(seed: number, options: SeedOptions): SeedResult;
  /** Begins a run that the caller continues event by event; absent where that is not possible. */
  readonly begin?: (seed: number, options: SeedOptions) => Scenario<SeedResult>;
}

/** A kind whose scenario can be run in one go or event by event. */
export const playedKind = (kind: Required<Pick<WorldKind, 'name' | 'mustHappen' | 'begin'>>): WorldKind => ({
  ...kind,
  run: (seed, options) => {
    let world: World | undefined;
    const started = (made: World): void => {
      world = made;
      options.started(made);
    };
    const scenario = kind.begin(seed, { ...options, started });
    return playOut(world as World, scenario);
  },
});

/** Picks counters for a report; absent ones count as 0. */
export function pickCounts(world: World, names: readonly string[]): Record<string, number> {
  return Object.fromEntries(names.map((name) => [name, world.counters.get(name)]));
}

export function addCounts(total: Record<string, number>, more: Readonly<Record<string, number>>): void {
  for (const [name, count] of Object.entries(more)) total[name] = (total[name] ?? 0) + count;
}
