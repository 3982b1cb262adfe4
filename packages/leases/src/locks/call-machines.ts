/** Runs one machine for each call of `singleton()` or `once()`, and passes its actions to that call. */
import {
  type ActionOf,
  Driver,
  MachineTable,
  packPlain,
  type ProtocolCore,
  type Sink,
  type Stepper,
  type TableCheckpoint,
  type TimerInput,
  unpackPlain,
} from '@cluster/core';
import type { MachineStep, TraceView } from '@cluster/core/support';
import type { AnyStateMachine, EventFromLogic } from 'xstate';
import type { ClaimsOptions } from './claims.ts';

/** An input or an effect of one call. The inputs `CALLED` and `ENDED` create and remove its machine. */
interface ForCall {
  readonly type: string;
  readonly call: string;
}

class CallsCore<M extends AnyStateMachine> implements ProtocolCore<ForCall, ForCall> {
  readonly #calls: MachineTable<M, ForCall>;

  constructor(name: string, stepper: Stepper<M>) {
    this.#calls = new MachineTable(name, stepper, (call, { type }, _now, out) => out.emit({ type, call }));
  }

  handle(input: ForCall | TimerInput, nowMs: number, out: Sink<ForCall>): void {
    if (!('call' in input)) return void this.#calls.fire(input.timer, nowMs, out);
    const { type, call } = input;
    if (type === 'CALLED') return this.#calls.add(call, nowMs, out);
    if (!this.#calls.has(call)) return;
    if (type === 'ENDED') this.#calls.remove(call, out);
    else this.#calls.send(call, { type } as EventFromLogic<M>, nowMs, out);
  }

  view(changed: readonly MachineStep[] | null): TraceView {
    return this.#calls.view(changed);
  }

  checkpoint(): Uint8Array {
    return packPlain(this.#calls.checkpoint());
  }

  restore(bytes: Uint8Array): void {
    this.#calls.restore(unpackPlain(bytes) as TableCheckpoint);
  }
}

/** What a call does for each action of its machine. */
export type Actions<M extends AnyStateMachine> = Readonly<Record<ActionOf<M>['type'], () => void>>;

/** The machine of one call. */
export interface CallMachine<M extends AnyStateMachine> {
  start(actions: Actions<M>): void;
  /** Ignored after `end`. */
  send(type: EventFromLogic<M>['type']): void;
  end(): void;
}

export class CallMachines<M extends AnyStateMachine> {
  readonly #driver: Driver<ForCall, ForCall>;
  readonly #actions = new Map<string, Readonly<Record<string, () => void>>>();
  #count = 0;

  constructor(
    name: string,
    stepper: Stepper<M>,
    { nodeId, clock, tracer, onBug }: Pick<ClaimsOptions, 'nodeId' | 'clock' | 'tracer' | 'onBug'>,
  ) {
    const core = new CallsCore(name, stepper);
    this.#driver = new Driver({
      node: nodeId,
      name,
      core,
      clock,
      tracer,
      execute: ({ type, call }) => this.#actions.get(call)?.[type]?.(),
      explain: ({ instance }) => ({ subject: instance }),
      onBug,
      view: (changed) => core.view(changed),
    });
  }

  /** @param label names the call in traces. */
  create(label: string): CallMachine<M> {
    const call = `${label} #${++this.#count}`;
    return {
      start: (actions) => {
        this.#actions.set(call, actions);
        this.#driver.dispatch({ type: 'CALLED', call });
      },
      send: (type) => {
        if (this.#actions.has(call)) this.#driver.dispatch({ type, call });
      },
      end: () => {
        this.#actions.delete(call);
        this.#driver.dispatch({ type: 'ENDED', call });
      },
    };
  }
}
