/**
 * Tracks whether a departing member announced its leave. For Serf, memberlist's own leave message looks like a failure. Only an
 * intent makes it a leave. Leave and join intents are ordered by Lamport time, so that a late intent from an earlier leave has no
 * effect.
 */
import { effect } from '@cluster/core';
import { setup } from 'xstate';

interface Heard {
  readonly lTime: number;
  /** Lamport time of the latest known intent of the member. */
  readonly known: number;
}

export type IntentEvent =
  | ({ readonly type: 'JOIN_INTENT' } & Heard)
  | ({ readonly type: 'LEAVE_INTENT' } & Heard)
  /** Membership reports the member as alive, dead or left. */
  | { readonly type: 'ARRIVED' }
  | { readonly type: 'FAILED' }
  | { readonly type: 'DEPARTED' };

/** Whether a member has announced that it leaves. */
export const intentMachine = setup({
  types: { events: {} as IntentEvent },
  actions: {
    /** Stores the time of the intent, and forwards the intent. */
    acceptIntent: effect(),
    /** Tells membership that this death is a leave. */
    declareLeft: effect(),
  },
  guards: {
    intentIsNewer: ({ event }) => 'lTime' in event && event.lTime > event.known,
  },
}).createMachine({
  id: 'swim.intent',
  initial: 'alive',
  on: {
    JOIN_INTENT: { guard: 'intentIsNewer', actions: 'acceptIntent' },
    LEAVE_INTENT: { guard: 'intentIsNewer', actions: 'acceptIntent' },
  },
  states: {
    alive: {
      description: 'A member that has not announced a leave.',
      on: {
        LEAVE_INTENT: { guard: 'intentIsNewer', target: 'leaving', actions: 'acceptIntent' },
        FAILED: 'failed',
        DEPARTED: 'left',
        // ARRIVED: the member has refuted, or is new.
      },
    },
    leaving: {
      description: 'It has announced a leave, so its silence will not be a failure.',
      on: {
        JOIN_INTENT: { guard: 'intentIsNewer', target: 'alive', actions: 'acceptIntent' },
        FAILED: { target: 'left', actions: 'declareLeft' },
        DEPARTED: 'left',
        // ARRIVED: the member refutes a suspicion while it leaves.
      },
    },
    failed: {
      description: 'Dead without an announcement. A late intent, its own or an operator’s, makes it a leave.',
      on: {
        LEAVE_INTENT: {
          guard: 'intentIsNewer',
          target: 'left',
          actions: ['acceptIntent', 'declareLeft'],
        },
        ARRIVED: 'alive',
        DEPARTED: 'left',
      },
    },
    left: {
      description: 'It has left.',
      on: {
        ARRIVED: 'alive',
        // FAILED, DEPARTED: the member has left already.
      },
    },
  },
});
