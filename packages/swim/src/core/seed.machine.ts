/**
 * The local view of one seed: a member that was found at an address given to `join`. The first node of a pool has no seeds of its own, so
 * after a restart without a data directory it finds the pool only if a member redials it.
 *
 * One member is enough for that, but no member knows which others were given the same seed. So they wait in the order of their names, and
 * the first one that dials notifies the rest, which defer to it. Two dialers or none for a while do no harm, so nothing is acknowledged.
 *
 * Deviation: memberlist and Serf never contact a member that has left.
 */
import { effect } from '@cluster/core';
import { setup } from 'xstate';

export type SeedEvent =
  /** The seed is alive or suspect. */
  | { readonly type: 'SEED_PRESENT' }
  /** The seed is dead, has left, or is not in the member table. */
  | { readonly type: 'SEED_ABSENT' }
  | { readonly type: 'SEED_REMOVED' }
  /** `dialer`: whether another live member dials the seed, and whether its name sorts before or after ours. */
  | { readonly type: 'DIAL_DUE'; readonly dialer: 'none' | 'before' | 'after' };

/** Whether this member redials a seed. */
export const seedMachine = setup({
  types: { events: {} as SeedEvent },
  actions: {
    scheduleByRank: effect(),
    schedulePeriod: effect(),
    cancelDialing: effect(),
    notifyMembers: effect(),
    dial: effect(),
    /** Dials with a probability of one in the size of the pool. */
    dialRarely: effect(),
  },
  guards: {
    hasNoDialer: ({ event }) => event.type === 'DIAL_DUE' && event.dialer === 'none',
    dialerTakesPrecedence: ({ event }) => event.type === 'DIAL_DUE' && event.dialer === 'before',
  },
}).createMachine({
  id: 'swim.seed',
  initial: 'member',
  states: {
    member: {
      description: 'The seed is a member of the pool.',
      on: { SEED_ABSENT: 'absent', SEED_REMOVED: 'removing' },
    },
    absent: {
      description: 'The seed is dead or has left, and may be running alone.',
      initial: 'waiting',
      exit: 'cancelDialing',
      on: { SEED_PRESENT: 'member', SEED_REMOVED: 'removed' },
      states: {
        waiting: {
          description: 'Members with smaller names may dial first.',
          entry: 'scheduleByRank',
          on: {
            DIAL_DUE: [
              { guard: 'hasNoDialer', target: 'dialing', actions: 'notifyMembers' },
              { target: 'deferring' },
            ],
          },
        },
        dialing: {
          description: 'This member pings the seed by name in every period.',
          entry: ['dial', 'schedulePeriod'],
          on: {
            DIAL_DUE: [
              { guard: 'dialerTakesPrecedence', target: 'deferring' },
              { target: 'dialing', reenter: true },
            ],
          },
        },
        deferring: {
          description:
            'Another member dials. In case it cannot reach the seed, all the rest together send about one more ping per period.',
          entry: ['dialRarely', 'schedulePeriod'],
          on: {
            DIAL_DUE: [
              { guard: 'hasNoDialer', target: 'waiting' },
              { target: 'deferring', reenter: true },
            ],
          },
        },
      },
    },
    removing: {
      description: 'The application has removed the seed, which is still a member.',
      on: { SEED_ABSENT: 'removed' },
    },
    removed: {
      description: 'The seed is not dialed. It can still join by itself.',
      on: { SEED_PRESENT: 'member' },
    },
  },
});
