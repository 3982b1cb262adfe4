import { type Clock, Driver, type DriverOptions, type Typed } from '@cluster/core';
import type { CoreState } from '@cluster/core/internal';
import type { NodePorts } from '@cluster/sim';

/** A core of a live node in a simulated process. Its clock continues from the time of the checkpoint. */
export class LiveProcess<I extends Typed, E extends Typed> extends Driver<I, E> {
  readonly #clock: Clock;

  constructor(
    { name: node, clock: own, tracer }: NodePorts,
    { core: name, nowMs }: CoreState,
    parts: Pick<DriverOptions<I, E>, 'core' | 'execute' | 'view'>,
  ) {
    const clock: Clock = { nowMs: () => nowMs + own.nowMs(), setTimer: (ms, fire) => own.setTimer(ms, fire) };
    const onBug = (error: unknown): never => {
      throw error;
    };
    super({ ...parts, node, name, clock, tracer, onBug });
    this.#clock = clock;
  }

  /** Hands it an input after a time, unless the process has ended by then. */
  later(ms: number, input: I): void {
    this.#clock.setTimer(ms, () => this.dispatch(input));
  }
}
