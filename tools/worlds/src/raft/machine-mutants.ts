/** Planted bugs in the machines for storage identity, readmission and quiescence. Each replaces one guard or action. */
import { Stepper } from '@cluster/core';
import { type Rules, thesisRules } from '@cluster/raft/internal';
import { identityMachine, quiescenceMachine, readmissionMachine } from '@cluster/raft/machines';
import { assign } from 'xstate';
import type { Mutant } from './mutants.ts';

const withMachines = (name: string, steppers: NonNullable<Rules['steppers']>): Mutant => ({
  name,
  rules: { ...thesisRules, steppers },
});

/** A node campaigns as if it were the only voter, whatever it knows about its storage. */
export const staleNodeCampaigns: Mutant = withMachines('a node that campaigns although it has lost data', {
  identity: new Stepper(identityMachine.provide({ guards: { isAlone: () => true } })),
});

/** A node that has lost its last entries compares logs as if it had lost none. */
export const truncatedNodeVotes: Mutant = withMachines(
  'a node that votes although its log has lost entries',
  {
    identity: new Stepper(identityMachine.provide({ guards: { mayHaveLostTail: () => false } })),
  },
);

/** The leader notices a replaced data directory, and never demotes that voter. */
export const demotionForgotten: Mutant = withMachines('a readmission that never demotes', {
  readmission: new Stepper(readmissionMachine.provide({ actions: { requestDemotion: assign({}) } })),
});

/** A quiescent follower that needs the leader does not wake its peers. */
export const peersNotWoken: Mutant = withMachines('a follower that wakes no peer', {
  quiescence: new Stepper(quiescenceMachine.provide({ actions: { wakePeers: assign({}) } })),
});

/** A follower that a third node has woken does not tell the leader, which stays quiescent. */
export const leaderNotWoken: Mutant = {
  ...withMachines('a follower that does not wake its leader', {
    quiescence: new Stepper(quiescenceMachine.provide({ actions: { wakeLeader: assign({}) } })),
  }),
  isEager: true,
};

/** No keepalive with a promise arrives, so no follower expects any. */
export const keepalivesDropped: Mutant = {
  name: 'quiescence right after a write, without keepalives',
  isEager: true,
  channel: (channel) => ({
    onMessage: (receive) => channel.onMessage(receive),
    send: (to, bytes) => {
      const isPromise = bytes.length === 5 && bytes.subarray(1).some((byte) => byte > 0);
      if (!isPromise) channel.send(to, bytes);
    },
  }),
};
