/** The pure core of a node's slots: it runs one machine for each slot, and says what to do. */
import {
  MachineTable,
  packPlain,
  type ProtocolCore,
  type Sink,
  Stepper,
  type TableCheckpoint,
  type TimerInput,
  unpackPlain,
} from '@cluster/core';
import { type SlotEvent, slotMachine } from './slot.machine.ts';

export interface SlotInput {
  readonly type: 'SLOT';
  readonly slot: number;
  readonly event: SlotEvent;
}

export interface SlotEffect {
  readonly type:
    | 'takeOver'
    | 'release'
    | 'replicateToTarget'
    | 'stopReplicating'
    | 'holdRequests'
    | 'resumeRequests'
    | 'commitHandover'
    | 'commitWithoutBackup';
  readonly slot: number;
}

const stepper = new Stepper(slotMachine);

export class SlotsCore implements ProtocolCore<SlotInput, SlotEffect> {
  readonly #slots = new MachineTable<typeof slotMachine, SlotEffect>(
    'slot',
    stepper,
    (slot, action, _nowMs, out) => out.emit({ type: action.type, slot: Number(slot) }),
  );

  /** `notOwned`, `owned.serving`, `owned.replicating`, … */
  state(slot: number): string {
    return this.#slots.state(String(slot)) ?? 'notOwned';
  }

  handle(input: SlotInput | TimerInput, nowMs: number, out: Sink<SlotEffect>): void {
    if (input.type === 'TIMER') {
      this.#slots.fire(input.timer, nowMs, out);
      return;
    }
    const slot = String(input.slot);
    if (!this.#slots.has(slot)) this.#slots.add(slot, nowMs, out);
    this.#slots.send(slot, input.event, nowMs, out);
  }

  checkpoint(): Uint8Array {
    return packPlain(this.#slots.checkpoint());
  }

  restore(bytes: Uint8Array): void {
    this.#slots.restore(unpackPlain(bytes) as TableCheckpoint);
  }
}
