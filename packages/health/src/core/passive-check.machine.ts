/**
 * Whether a node serves requests, judged by the calls sent to it: a node may respond to every ping and fail every call (a gray
 * failure; Huang et al., 2017). A single observer may be wrong, so several have to agree.
 */
import { effect } from '@cluster/core';
import { setup } from 'xstate';

export interface PassiveCheckEvent {
  readonly type: 'ERROR_RATES_EVALUATED';
  /** Nodes that see it fail now, this one included. */
  readonly observers: number;
  /** How many nodes must see it fail. */
  readonly needed: number;
  /** How long it counts as failing, before it is given calls again. */
  readonly retryMs: number;
}

/** Gray failure detection: whether a peer that passes probes also serves calls. */
export const passiveCheckMachine = setup({
  types: { events: {} as PassiveCheckEvent },
  guards: {
    failureIsConfirmed: ({ event: { observers, needed } }) => observers >= needed,
    failureIsObserved: ({ event }) => event.observers > 0,
    noFailureIsObserved: ({ event }) => event.observers === 0,
  },
  actions: { reportFailing: effect(), reportHealthy: effect() },
  delays: { retry: ({ event }) => event.retryMs },
}).createMachine({
  id: 'health.passiveCheck',
  initial: 'healthy',
  states: {
    healthy: {
      description: 'No node observes an elevated error rate for this peer.',
      on: {
        ERROR_RATES_EVALUATED: [
          { guard: 'failureIsConfirmed', target: 'failing' },
          { guard: 'failureIsObserved', target: 'suspect' },
        ],
      },
    },
    suspect: {
      description:
        'Too few nodes observe failures to confirm them: the observer or its path may be at fault.',
      on: {
        ERROR_RATES_EVALUATED: [
          { guard: 'failureIsConfirmed', target: 'failing' },
          { guard: 'noFailureIsObserved', target: 'healthy' },
        ],
      },
    },
    failing: {
      description:
        'A gray failure, confirmed by enough observers. The peer is retried after `passiveRetryMs`, because only calls can show recovery.',
      entry: 'reportFailing',
      after: { retry: { target: 'healthy', actions: 'reportHealthy' } },
      // ERROR_RATES_EVALUATED: ignored until the retry time has passed.
    },
  },
});
