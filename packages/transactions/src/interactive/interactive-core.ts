/** The pure core of the interactive transactions of one replica: one instance of `interactiveMachine` for each. */
import {
  type MachineEffect,
  MachineTable,
  packPlain,
  type ProtocolCore,
  type Sink,
  Stepper,
  type TableCheckpoint,
  type TimerInput,
  unpackPlain,
} from '@cluster/core';
import type { MachineStep, TraceView } from '@cluster/core/support';
import type { InteractiveEvent, interactiveMachine } from './interactive.machine.ts';

type Machine = typeof interactiveMachine;
export type InteractiveAction = MachineEffect<Machine>;
export type InteractiveInput = (InteractiveEvent | { readonly type: 'BEGIN' }) & { readonly id: string };
export type InteractiveEffect = InteractiveAction & { readonly id: string };

export class InteractiveCore implements ProtocolCore<InteractiveInput, InteractiveEffect> {
  readonly #states: MachineTable<Machine, InteractiveEffect>;

  constructor(machine: Machine) {
    this.#states = new MachineTable('interactive', new Stepper(machine), (id, action, _nowMs, out) => {
      if (action.type !== 'end') return out.emit({ type: action.type, id });
      this.#states.remove(id, out);
      out.emit({ type: 'end', id, outcome: action.params.outcome });
    });
  }

  /** For the trace: the state of each open transaction. */
  view(changed: readonly MachineStep[] | null): TraceView {
    return this.#states.view(changed);
  }

  handle(input: InteractiveInput | TimerInput, nowMs: number, out: Sink<InteractiveEffect>): void {
    if (input.type === 'TIMER') this.#states.fire(input.timer, nowMs, out);
    else if (input.type === 'BEGIN') this.#states.add(input.id, nowMs, out);
    // A late response may belong to a transaction that has ended.
    else if (this.#states.has(input.id)) this.#states.send(input.id, input, nowMs, out);
  }

  checkpoint(): Uint8Array {
    return packPlain(this.#states.checkpoint());
  }

  restore(bytes: Uint8Array): void {
    this.#states.restore(unpackPlain(bytes) as TableCheckpoint);
  }
}
