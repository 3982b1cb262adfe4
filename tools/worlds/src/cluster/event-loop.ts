/** Runs a world whose processes use promises. It costs a tenth of `world.settle`, but needs Node. */
import { nextTick } from 'node:process';
import type { World } from '@cluster/sim';

export class EventLoop {
  readonly #world: World;
  #frozen: Promise<unknown> | null = null;

  constructor(world: World) {
    this.#world = world;
  }

  get isFrozen(): boolean {
    return this.#frozen !== null;
  }

  /** Runs work that uses real I/O. No event happens meanwhile, so its timing cannot change the run. */
  freeze<T>(work: () => Promise<T>): Promise<T> {
    const done = Promise.resolve().then(work);
    const thaw = (): void => void (this.#frozen = null);
    this.#frozen = done.then(thaw, thaw);
    return done;
  }

  /** Handles events until the scenario has ended. @throws SimulationFailure */
  run(scenario: Promise<void>): Promise<void> {
    return new Promise((resolve, reject) => {
      let isOver = false;
      void scenario.then(resolve, reject).then(() => (isOver = true));
      // A tick that is requested in a microtask runs when no microtask is left.
      const settled = Promise.resolve();
      const requestTick = (): void => nextTick(turn);
      const turn = (): void => {
        if (isOver) return;
        try {
          if (this.#frozen === null && !this.#world.step()) throw new Error('no event is left');
          void (this.#frozen ?? settled).then(requestTick);
        } catch (error) {
          reject(error);
        }
      };
      void settled.then(requestTick);
    });
  }
}
