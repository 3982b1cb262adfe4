/**
 * The state of a path, evaluated after each probe. One machine per peer, context-free: counts and statistics arrive in the events.
 *
 * Consecutive probes decide when a path goes down and recovers (fall, rise), as in other health checkers: one lost packet is not an
 * outage, and one response is not a recovery. Smoothed statistics decide whether it is degraded, with hysteresis.
 */
import { effect } from '@cluster/core';
import { setup } from 'xstate';

/** The smoothed statistics and their thresholds. */
export interface PathFigures {
  readonly latencyMs: number;
  readonly latencyMaxMs: number;
  readonly lossRatio: number;
  readonly lossMax: number;
  /** Both must be below this share of their thresholds before a degraded path is good again. */
  readonly recoverRatio: number;
}

export type PathEvent =
  | ({
      readonly type: 'PROBE_SUCCEEDED';
      /** Consecutive. */ readonly succeeded: number;
      readonly rise: number;
    } & PathFigures)
  | ({
      readonly type: 'PROBE_LOST';
      /** Consecutive. */ readonly lost: number;
      readonly fall: number;
    } & PathFigures);

/** Whether a path is up, degraded or down. */
export const pathMachine = setup({
  types: { events: {} as PathEvent },
  guards: {
    fallIsReached: ({ event }) => event.type === 'PROBE_LOST' && event.lost >= event.fall,
    riseIsReached: ({ event }) => event.type === 'PROBE_SUCCEEDED' && event.succeeded >= event.rise,
    riseIsReachedButPathIsPoor: ({ event }) =>
      event.type === 'PROBE_SUCCEEDED' &&
      event.succeeded >= event.rise &&
      (event.latencyMs > event.latencyMaxMs || event.lossRatio > event.lossMax),
    riseIsReachedAndPathIsGood: ({ event }) =>
      event.type === 'PROBE_SUCCEEDED' &&
      event.succeeded >= event.rise &&
      event.latencyMs <= event.latencyMaxMs * event.recoverRatio &&
      event.lossRatio <= event.lossMax * event.recoverRatio,
    pathIsPoor: ({ event }) => event.latencyMs > event.latencyMaxMs || event.lossRatio > event.lossMax,
  },
  actions: {
    reportUp: effect(),
    reportDegraded: effect(),
    reportDown: effect(),
  },
}).createMachine({
  id: 'health.path',
  initial: 'unknown',
  states: {
    unknown: {
      description: 'No probe has succeeded yet, and fewer than `fall` have failed.',
      on: {
        PROBE_SUCCEEDED: [{ guard: 'pathIsPoor', target: 'degraded' }, { target: 'up' }],
        PROBE_LOST: { guard: 'fallIsReached', target: 'down' },
      },
    },
    up: {
      description: 'Probes succeed, with latency and loss within their thresholds.',
      entry: 'reportUp',
      on: {
        PROBE_SUCCEEDED: { guard: 'pathIsPoor', target: 'degraded' },
        PROBE_LOST: [
          { guard: 'fallIsReached', target: 'down' },
          { guard: 'pathIsPoor', target: 'degraded' },
        ],
      },
    },
    degraded: {
      description: 'Probes succeed, but latency or loss is high. Use the path only as a fallback.',
      entry: 'reportDegraded',
      on: {
        PROBE_SUCCEEDED: { guard: 'riseIsReachedAndPathIsGood', target: 'up' },
        PROBE_LOST: { guard: 'fallIsReached', target: 'down' },
      },
    },
    down: {
      description: '`fall` consecutive probes have failed.',
      entry: 'reportDown',
      on: {
        // PROBE_LOST: it is down already.
        PROBE_SUCCEEDED: [
          { guard: 'riseIsReachedButPathIsPoor', target: 'degraded' },
          { guard: 'riseIsReached', target: 'up' },
        ],
      },
    },
  },
});
