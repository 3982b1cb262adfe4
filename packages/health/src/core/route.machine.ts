/**
 * Whether a path goes directly to its peer, or through a relay. The costs are computed in `routes.ts`, and the event contains the
 * result.
 */
import { effect } from '@cluster/core';
import { setup } from 'xstate';

export interface RouteEvent {
  readonly type: 'ROUTE_JUDGED';
  /** The direct path is down. */
  readonly isDead: boolean;
  /** There is a node that reaches the peer, and that can be reached. */
  readonly hasRelay: boolean;
  /** The best relay is not the one in use. */
  readonly isOther: boolean;
  /** For long enough, the relay's gain has been large enough to use it, or small enough to drop it. */
  readonly isWorthIt: boolean;
  readonly isPointless: boolean;
}

/** Whether a peer is reached directly or through a relay. */
export const routeMachine = setup({
  types: { events: {} as RouteEvent },
  guards: {
    pathIsDead: ({ event }) => event.isDead && event.hasRelay,
    relayIsWorthIt: ({ event }) => event.isWorthIt,
    relayIsGone: ({ event }) => !event.hasRelay,
    relayIsPointless: ({ event }) => !event.isDead && event.isPointless,
    relayIsAnother: ({ event }) => event.isOther,
  },
  actions: { reportRelayed: effect(), reportDirect: effect() },
}).createMachine({
  id: 'health.route',
  initial: 'direct',
  states: {
    direct: {
      description: 'Messages take the direct path.',
      on: {
        ROUTE_JUDGED: [
          { guard: 'pathIsDead', target: 'relayed' },
          { guard: 'relayIsWorthIt', target: 'relayed' },
        ],
      },
    },
    relayed: {
      description: 'A relay forwards messages, because the direct path is down or much slower.',
      entry: 'reportRelayed',
      on: {
        ROUTE_JUDGED: [
          { guard: 'relayIsGone', target: 'direct', actions: 'reportDirect' },
          { guard: 'relayIsPointless', target: 'direct', actions: 'reportDirect' },
          { guard: 'relayIsAnother', target: 'relayed', reenter: true },
        ],
      },
    },
  },
});
