/**
 * A simulated run as a generator. It yields how long the world is to run next, and gets back whether the awaited condition was
 * reached. So the same scenario can be run to its end in one go, as for seeds, or event by event while a person watches.
 */
import type { World } from '@cluster/sim';

export interface Stretch {
  readonly lastsMs: number;
  /** Ends the stretch earlier when it returns true; null: nothing does. */
  readonly reached: (() => boolean) | null;
}

/** A scenario, and the type of its result. */
export type Scenario<T = void> = Generator<Stretch, T, boolean>;

/** Lets time pass. */
export function* pass(lastsMs: number): Scenario {
  yield { lastsMs, reached: null };
}

/** Lets time pass until a condition holds; false when the time is over before that. */
export function* until(reached: () => boolean, withinMs: number): Scenario<boolean> {
  return yield { lastsMs: withinMs, reached };
}

/** Lets time pass without an end. */
export function* passForever(): Scenario<never> {
  for (;;) yield* pass(Infinity);
}

/** Runs a scenario to its end. @throws SimulationFailure */
export function playOut<T>(world: World, scenario: Scenario<T>): T {
  let next = scenario.next();
  while (next.done !== true) {
    const { lastsMs, reached } = next.value;
    if (reached === null) world.runFor(lastsMs);
    next = scenario.next(reached === null ? false : world.runWhileNot(reached, lastsMs));
  }
  // Handles no event, but throws a failure that the scenario reported after its last stretch.
  world.step(-Infinity);
  return next.value;
}
