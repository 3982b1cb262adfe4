/** Runs `removal.machine.ts`, with one instance for each attempt in flight. Concurrent attempts share nothing, even for the same node. */
import { Driver, MachineCore, type MachineEffect } from '@cluster/core';
import type { Deadline } from '../../../base/deadline.ts';
import { type RemovalEffect, type RemovalStepOptions, RemovalSteps, requestOf } from './removal-steps.ts';
import { type RemovalEvent, removalMachine, type RemovalStart } from './removal.machine.ts';

export interface RemovalRunnerOptions extends RemovalStepOptions {
  readonly onBug: (error: unknown) => void;
}

export class RemovalRunner {
  readonly #options: RemovalRunnerOptions;
  /** The numbers of the cores in flight. They are reused, because a trace keeps the last state of each core that it has seen. */
  readonly #slots = new Set<number>();

  constructor(options: RemovalRunnerOptions) {
    this.#options = options;
  }

  remove(nodeId: string, revokes: boolean, deadline: Deadline): Promise<void> {
    return this.#run(nodeId, { type: 'REQUESTED', ...requestOf(this.#options, nodeId, revokes) }, deadline);
  }

  /** The last step of a drain, on the leader of the main group. */
  removeDrained(nodeId: string, deadline: Deadline): Promise<void> {
    return this.#run(nodeId, { type: 'SHARDS_LEFT' }, deadline);
  }

  /** Only records the tombstone. */
  removeLost(nodeId: string, deadline: Deadline): Promise<void> {
    return this.#run(nodeId, { type: 'LOSS_DECLARED' }, deadline);
  }

  /** @throws the error of the step that has failed. */
  #run(nodeId: string, start: RemovalStart, deadline: Deadline): Promise<void> {
    const { context, onBug } = this.#options;
    const steps = new RemovalSteps(this.#options, nodeId, deadline);
    const core = new MachineCore(removalMachine);
    let slot = 1;
    while (this.#slots.has(slot)) slot++;
    this.#slots.add(slot);
    return new Promise<void>((resolve, reject) => {
      let failure: unknown;
      const execute = (effect: RemovalEffect): void => {
        if (effect.type === 'reportRemoved') return resolve();
        if (effect.type === 'reportFailure') return reject(failure);
        steps.perform(effect).then(
          (result) => driver.dispatch({ ...result, nodeId }),
          (error: unknown) => {
            failure = error;
            driver.dispatch({ type: 'STEP_REJECTED', nodeId });
          },
        );
      };
      const driver: Driver<RemovalEvent, MachineEffect<typeof removalMachine>> = new Driver({
        node: context.nodeId,
        name: `removal:${slot}`,
        core,
        clock: context.clock,
        tracer: context.tracer,
        view: () => ({ [`removal of ${nodeId}`]: core.state || 'idle' }),
        // A drain aborts its last step when it is cancelled or its leader is deposed, as one is that removes itself.
        explain: () =>
          start.type === 'SHARDS_LEFT' && deadline.signal?.aborted === true
            ? null
            : { nodeId, error: failure },
        execute: (effect) => execute(effect as RemovalEffect),
        onBug: (error) => {
          reject(error);
          onBug(error);
        },
      });
      driver.dispatch({ ...start, nodeId });
    }).finally(() => this.#slots.delete(slot));
  }
}
