/**
 * Whether a node serves requests, judged by the calls sent to it: a node may respond to every ping and fail every call (a gray
 * failure; Huang et al., 2017). A single observer may be wrong, so several have to agree.
 */
import { effect } from '@cluster/core';
import { setup } from 'xstate';

export interface WorkEvent {
  readonly type: 'WORK_JUDGED';
  /** Nodes that see it fail now, this one included. */
  readonly observers: number;
  /** How many nodes must see it fail. */
  readonly needed: number;
  /** How long it counts as failing, before it is given calls again. */
  readonly retryMs: number;
}

/** Gray failure detection: whether a peer that passes probes also serves calls. */
export const workMachine = setup({
  types: { events: {} as WorkEvent },
  guards: {
    enoughSeeItFail: ({ event: { observers, needed } }) => observers >= needed,
    somebodySeesItFail: ({ event }) => event.observers > 0,
    nobodySeesItFail: ({ event }) => event.observers === 0,
  },
  actions: { reportFailing: effect(), reportWorking: effect() },
  delays: { retry: ({ event }) => event.retryMs },
}).createMachine({
  id: 'health.work',
  initial: 'working',
  states: {
    working: {
      description: 'No node observes an elevated error rate for this peer.',
      on: {
        WORK_JUDGED: [
          { guard: 'enoughSeeItFail', target: 'failing' },
          { guard: 'somebodySeesItFail', target: 'doubted' },
        ],
      },
    },
    doubted: {
      description:
        'Too few nodes observe failures to confirm them: the observer or its path may be at fault.',
      on: {
        WORK_JUDGED: [
          { guard: 'enoughSeeItFail', target: 'failing' },
          { guard: 'nobodySeesItFail', target: 'working' },
        ],
      },
    },
    failing: {
      description:
        'A gray failure, confirmed by enough observers. The peer is retried after `workRetryMs`, because only calls can show recovery.',
      entry: 'reportFailing',
      after: { retry: { target: 'working', actions: 'reportWorking' } },
      // WORK_JUDGED: ignored until the retry time has passed.
    },
  },
});
