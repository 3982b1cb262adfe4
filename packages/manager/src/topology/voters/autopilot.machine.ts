/**
 * Keeps `voters.expect` voters, as Consul's autopilot does. It acts only at the leader of the main group, and changes one member at a time,
 * through Raft, which alone is responsible for safety. It stores nothing: a new leader derives what is left to do from the configuration.
 * The shards and the control store follow the members of the main group.
 *
 * Placed shards do not. Every spare then becomes a learner, so that it can host them, and a replaced voter becomes one too.
 */
import { effect } from '@cluster/core';
import { failures } from '@cluster/core/support';
import { setup } from 'xstate';
import type { Change } from './plan.ts';

export type AutopilotEvent =
  | {
      readonly type: 'OBSERVED';
      readonly isLeader: boolean;
      readonly hasQuorum: boolean;
      /** A learner is catching up in order to vote. */
      readonly isStaging: boolean;
      /** What `plan.ts` proposes. */
      readonly change: Change | null;
    }
  | { readonly type: 'CHANGE_COMMITTED' }
  | { readonly type: 'CHANGE_FAILED' };

export interface AutopilotInput {
  readonly backoffMs: number;
}

type Args = { readonly event: AutopilotEvent };
const changeOf = ({ event }: Args): Change => (event as { readonly change: Change }).change;
const planned =
  (action: Change['action']) =>
  ({ event }: Args) =>
    event.type === 'OBSERVED' && event.change?.action === action;

/** Automatic voter management: promotes spare nodes, replaces failed voters, and spreads the voters over datacenters and racks. */
export const autopilotMachine = setup({
  types: { context: {} as AutopilotInput, input: {} as AutopilotInput, events: {} as AutopilotEvent },
  guards: {
    leadsQuorum: ({ event }) => event.type === 'OBSERVED' && event.isLeader && event.hasQuorum,
    lostQuorum: ({ event }) => event.type === 'OBSERVED' && !(event.isLeader && event.hasQuorum),
    promotionIsDue: planned('promote'),
    removalIsDue: planned('remove'),
    learnerIsStaged: ({ event }) => event.type === 'OBSERVED' && event.isStaging,
    noLearnerIsStaged: ({ event }) => event.type === 'OBSERVED' && !event.isStaging,
  },
  delays: { backoff: ({ context }) => context.backoffMs },
  actions: { promote: effect<Change>(), remove: effect<Change>() },
}).createMachine({
  id: 'manager.autopilot',
  meta: failures({
    what: 'voter change failed',
    code: 'MANAGER_CHANGE_UNFINISHED',
    on: {
      CHANGE_FAILED: 'the change was refused or timed out',
    },
  }),
  context: ({ input }) => input,
  initial: 'standby',
  states: {
    standby: {
      description: 'Not the leader, or no majority of the voters is up. Changes nothing.',
      on: { OBSERVED: { guard: 'leadsQuorum', target: 'watching' } },
    },
    watching: {
      description: 'Leads a quorum. The voters are as expected, or no suitable spare is available.',
      on: {
        OBSERVED: [
          { guard: 'lostQuorum', target: 'standby' },
          { guard: 'learnerIsStaged', target: 'catchingUp' },
          { guard: 'promotionIsDue', target: 'staging', actions: { type: 'promote', params: changeOf } },
          { guard: 'removalIsDue', target: 'removing', actions: { type: 'remove', params: changeOf } },
        ],
      },
    },
    staging: {
      description: 'Asks a spare whether it is eligible, and adds it as a learner.',
      // OBSERVED: one change at a time. A lost leadership fails the change.
      on: { CHANGE_COMMITTED: 'catchingUp', CHANGE_FAILED: 'backingOff' },
    },
    catchingUp: {
      description: 'The learner copies the data. Raft makes it a voter once it has caught up (thesis 4.2.1).',
      on: {
        OBSERVED: [
          { guard: 'lostQuorum', target: 'standby' },
          { guard: 'noLearnerIsStaged', target: 'watching' },
          { guard: 'removalIsDue', target: 'removing', actions: { type: 'remove', params: changeOf } },
        ],
      },
    },
    removing: {
      description:
        'Removes or demotes a failed, stalled or surplus member, once the remaining voters vote in every Raft group.',
      // OBSERVED: one change at a time.
      on: { CHANGE_COMMITTED: 'watching', CHANGE_FAILED: 'backingOff' },
    },
    backingOff: {
      description: 'The last change was refused or timed out.',
      after: { backoff: 'standby' },
    },
  },
});
