/** The pure core of a rolling restart: it runs the machine, and says what to do next. */
import {
  type InstanceCheckpoint,
  MachineInstance,
  packPlain,
  type ProtocolCore,
  type Sink,
  Stepper,
  type TimerInput,
  unpackPlain,
} from '@cluster/core';
import type { RestartStep } from '../../base/types.ts';
import {
  type RollingRestartEvent,
  type RollingRestartInput,
  rollingRestartMachine,
} from './rolling-restart.machine.ts';

export type RollingRestartEffect =
  | { readonly type: 'enter'; readonly step: RestartStep }
  | { readonly type: 'halt' }
  | { readonly type: 'finish' };

const stepper = new Stepper(rollingRestartMachine);

export class RollingRestartCore implements ProtocolCore<RollingRestartEvent, RollingRestartEffect> {
  readonly #input: RollingRestartInput;
  readonly #machine = new MachineInstance<typeof rollingRestartMachine, RollingRestartEffect>(
    'rollingRestart',
    stepper,
    (action, _nowMs, out) => {
      if (action.type === 'enter') out.emit({ type: 'enter', step: action.params.step });
      else out.emit({ type: action.type });
    },
  );

  constructor(input: RollingRestartInput) {
    this.#input = input;
  }

  get state(): string {
    return this.#machine.started ? this.#machine.state : 'starting';
  }

  handle(input: RollingRestartEvent | TimerInput, nowMs: number, out: Sink<RollingRestartEffect>): void {
    if (!this.#machine.started) this.#machine.start(this.#input, nowMs, out);
    if (input.type === 'TIMER') this.#machine.fire(input.timer, nowMs, out);
    else this.#machine.send(input, nowMs, out);
  }

  checkpoint(): Uint8Array {
    return packPlain(this.#machine.started ? this.#machine.checkpoint() : null);
  }

  restore(bytes: Uint8Array): void {
    const checkpoint = unpackPlain(bytes) as InstanceCheckpoint | null;
    if (checkpoint !== null) this.#machine.restore(checkpoint);
  }
}
