/** The instances of `leader-gate.machine.ts` for one replica: one for each sender that is being verified, or was just refused. */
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
import { type LeaderGateEvent, leaderGateMachine } from './leader-gate.machine.ts';

export type LeaderGateEffect = MachineEffect<typeof leaderGateMachine> & { readonly from: string };

const stepper = new Stepper(leaderGateMachine);

export class LeaderGateCore implements ProtocolCore<LeaderGateEvent, LeaderGateEffect> {
  readonly #senders = new MachineTable<typeof leaderGateMachine, LeaderGateEffect>(
    'sender',
    stepper,
    (from, action, _nowMs, out) => {
      const { type, params } = action as { readonly type: string; readonly params?: object };
      out.emit({ ...params, type, from } as LeaderGateEffect);
    },
  );

  view(changed: readonly MachineStep[] | null): TraceView {
    return this.#senders.view(changed);
  }

  handle(input: LeaderGateEvent | TimerInput, nowMs: number, out: Sink<LeaderGateEffect>): void {
    const senders = this.#senders;
    if (input.type === 'TIMER') senders.fire(input.timer, nowMs, out);
    else {
      if (!senders.has(input.from)) senders.add(input.from, nowMs, out);
      senders.send(input.from, input, nowMs, out);
    }
    for (const [from, state] of senders.checkpoint().states)
      if (state === 'proved' || state === 'expired') senders.remove(from, out);
  }

  checkpoint(): Uint8Array {
    return packPlain(this.#senders.checkpoint());
  }

  restore(bytes: Uint8Array): void {
    this.#senders.restore(unpackPlain(bytes) as TableCheckpoint);
  }
}
