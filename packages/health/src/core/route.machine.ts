/**
 * Whether a path goes directly to its peer, or through a relay. The costs are computed in `routes.ts`, and the event contains the
 * result.
 */
import { effect } from '@cluster/core';
import { setup } from 'xstate';

export interface RouteEvent {
  readonly type: 'ROUTE_EVALUATED';
  /** The direct path is down. */
  readonly isDead: boolean;
  /** There is a node that reaches the peer, and that can be reached. */
  readonly hasRelay: boolean;
  /** The best relay is not the one in use. */
  readonly isNewRelay: boolean;
  /** For long enough, the relay's gain has been large enough to use it, or small enough to drop it. */
  readonly isRelayFaster: boolean;
  readonly isDirectSufficient: boolean;
}

/** Whether a peer is reached directly or through a relay. */
export const routeMachine = setup({
  types: { events: {} as RouteEvent },
  guards: {
    pathIsDead: ({ event }) => event.isDead && event.hasRelay,
    relayIsFaster: ({ event }) => event.isRelayFaster,
    relayIsGone: ({ event }) => !event.hasRelay,
    directPathSuffices: ({ event }) => !event.isDead && event.isDirectSufficient,
    relayChanged: ({ event }) => event.isNewRelay,
  },
  actions: { reportRelayed: effect(), reportDirect: effect() },
}).createMachine({
  id: 'health.route',
  initial: 'direct',
  states: {
    direct: {
      description: 'Messages take the direct path.',
      on: {
        ROUTE_EVALUATED: [
          { guard: 'pathIsDead', target: 'relayed' },
          { guard: 'relayIsFaster', target: 'relayed' },
        ],
      },
    },
    relayed: {
      description: 'A relay forwards messages, because the direct path is down or much slower.',
      entry: 'reportRelayed',
      on: {
        ROUTE_EVALUATED: [
          { guard: 'relayIsGone', target: 'direct', actions: 'reportDirect' },
          { guard: 'directPathSuffices', target: 'direct', actions: 'reportDirect' },
          { guard: 'relayChanged', target: 'relayed', reenter: true },
        ],
      },
    },
  },
});
