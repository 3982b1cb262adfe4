/**
 * Whether the learned statement costs may route requests. Each balancer decides for itself, by an A/B test against plain `adaptive`.
 * The machine is context-free: `Learning` keeps the statistics, and sends an event when they cross a threshold.
 */
import { effect } from '@cluster/core';
import { setup } from 'xstate';

export type LearningEvent =
  | {
      /** The shadow phase has collected enough responses. */
      readonly type: 'SHADOW_MEASURED';
      /** Predicted latency divided by measured latency. */
      readonly predictionRatio: number;
      /** The cost of adaptive's choices, and how much of it the learned choices would have saved. */
      readonly cost: number;
      readonly gain: number;
    }
  /** The difference between the two arms is statistically significant. */
  | { readonly type: 'LEARNED_ARM_FASTER' }
  | { readonly type: 'LEARNED_ARM_SLOWER' }
  /** Responses of both arms together are much slower than in the shadow phase. */
  | { readonly type: 'LATENCY_REGRESSED' }
  /** Sent with the first response after the pause, so that an idle balancer needs no timer. */
  | { readonly type: 'PAUSE_ELAPSED' };

const gainShareMin = 0.01;
/** The largest accepted ratio between predicted and measured latency, in either direction. */
const predictionErrorMax = 2.5;

/** Whether learned statement costs route requests: shadow, testing, active or paused. */
export const learningMachine = setup({
  types: { events: {} as LearningEvent },
  guards: {
    accurateModelPredictsGain: ({ event }) =>
      event.type === 'SHADOW_MEASURED' &&
      event.predictionRatio < predictionErrorMax &&
      event.predictionRatio > 1 / predictionErrorMax &&
      event.gain > gainShareMin * event.cost,
  },
  actions: { startShadow: effect(), startTest: effect(), resetArms: effect(), startPause: effect() },
}).createMachine({
  id: 'balancer.learning',
  initial: 'shadow',
  states: {
    shadow: {
      description:
        'Adaptive routes every request. The learned costs only predict, and their accuracy is measured.',
      entry: 'startShadow',
      on: {
        SHADOW_MEASURED: [
          { guard: 'accurateModelPredictsGain', target: 'testing' },
          { target: 'shadow', reenter: true },
        ],
      },
    },
    testing: {
      description: 'A/B test: where the two policies disagree, each routes half of the requests.',
      entry: 'startTest',
      on: { LEARNED_ARM_FASTER: 'active', LEARNED_ARM_SLOWER: 'paused', LATENCY_REGRESSED: 'paused' },
    },
    active: {
      description: 'The learned costs route requests. Adaptive keeps a tenth as the control group.',
      entry: 'resetArms',
      // LEARNED_ARM_FASTER: already decided.
      on: { LEARNED_ARM_SLOWER: 'paused', LATENCY_REGRESSED: 'paused' },
    },
    paused: {
      description:
        'The learned costs lost the test. Adaptive routes every request, and no test starts for 10 s.',
      entry: 'startPause',
      on: { PAUSE_ELAPSED: 'shadow' },
    },
  },
});
