/**
 * Whether a follower accepts the Raft messages of one sender that claims to lead its shard. An instance lives from the sender's first
 * message until its proof, or until it may try again. The messages of a proved leader do not pass through the machine.
 */
import { effect } from '@cluster/core';
import { setup } from 'xstate';

/** A proof holds for one start of the sender's replica, and one term. */
export interface Sender {
  readonly from: string;
  readonly start: number;
  readonly term: number;
}

export type LeaderGateEvent = Sender &
  (
    | /** The first message of this start and term, or the first after a refusal has expired. */
      { readonly type: 'CONTACTED'; readonly isEmpty: boolean }
    | { readonly type: 'PROVED' | 'REFUSED' }
  );

const retryMs = 100;

const admitSender = {
  type: 'admitSender',
  params: ({ event: { start, term } }: { readonly event: LeaderGateEvent }) => ({ start, term }),
} as const;

/** Holds back the Raft messages of a shard's leader until it has proved that it descends from the local replica. */
export const leaderGateMachine = setup({
  types: { events: {} as LeaderGateEvent },
  guards: { replicaIsEmpty: ({ event }) => event.type === 'CONTACTED' && event.isEmpty },
  delays: { retry: retryMs },
  actions: {
    requestProof: effect(),
    admitSender: effect<Omit<Sender, 'from'>>(),
    deliverMessages: effect(),
    dropMessages: effect(),
    forgetSender: effect(),
  },
}).createMachine({
  id: 'manager.leaderGate',
  initial: 'unverified',
  states: {
    unverified: {
      description: 'Nothing is known about the sender. Every history descends from an empty replica.',
      on: {
        CONTACTED: [
          { guard: 'replicaIsEmpty', target: 'proved', actions: admitSender },
          { target: 'verifying' },
        ],
      },
    },
    verifying: {
      description: "Comparing the sender's history with the replica. Its messages are held.",
      entry: 'requestProof',
      on: {
        CONTACTED: [
          { guard: 'replicaIsEmpty', actions: admitSender },
          { target: 'verifying', reenter: true },
        ],
        PROVED: { target: 'proved', actions: [admitSender, 'deliverMessages'] },
        REFUSED: 'refused',
      },
    },
    refused: {
      description: 'The sender has given no proof. Its messages of this start and term are dropped.',
      entry: 'dropMessages',
      after: { retry: { target: 'expired', actions: 'forgetSender' } },
      on: { CONTACTED: [{ guard: 'replicaIsEmpty', actions: admitSender }, { target: 'verifying' }] },
    },
    proved: {
      description: "The sender's messages pass, until the gate admits another leader, start or term.",
      type: 'final',
    },
    expired: { description: "The sender's next message begins another verification.", type: 'final' },
  },
});
