/**
 * May an endpoint be routed to? One machine per endpoint, context-free: counts and limits arrive in the events.
 *
 * It is a circuit breaker that considers the other endpoints: an endpoint leaves only while the rest can carry its load, because a
 * pool pushed past its capacity fails as a whole, which costs more than the errors of one node.
 */
import { effect } from '@cluster/core';
import { setup } from 'xstate';

/** Consecutive errors, an outlier by error rate, an outlier by latency, or a failed probe. */
export type EjectionCause = 'errors' | 'errorShare' | 'latency' | 'probe';

/** The n-th consecutive ejection, how long it lasts and why. */
export interface Ejection {
  readonly cause: EjectionCause;
  readonly ejection: number;
  readonly ejectionMs: number;
}

/** The pool without this endpoint, with the limits for it. */
export interface RemainingPool {
  /** Endpoints that stay in use. */
  readonly healthyOthers: number;
  /** Endpoints that are out of use, and the most that may be. */
  readonly ejectedOthers: number;
  readonly ejectedMax: number;
  /** Utilisation of the remaining endpoints once they carry this one's load; null where it carries none, or no endpoint reports. */
  readonly projectedUtilization: number | null;
  readonly utilizationMax: number;
}

export type EndpointEvent =
  /** `othersFailToo`: during its consecutive errors, other endpoints have failed and none has succeeded. */
  | ({ readonly type: 'CONSECUTIVE_ERRORS'; readonly othersFailToo: boolean } & Ejection & RemainingPool)
  | { readonly type: 'PROBE_SUCCEEDED' }
  | ({ readonly type: 'PROBE_FAILED' } & Ejection)
  | { readonly type: 'DRAIN' }
  | { readonly type: 'RESUME' };

const ejectionOf = ({ event }: { readonly event: Ejection }): Ejection => ({
  cause: event.cause,
  ejection: event.ejection,
  ejectionMs: event.ejectionMs,
});

/** Whether an endpoint gets queries: healthy, ejected, probing or draining. */
export const endpointMachine = setup({
  types: { events: {} as EndpointEvent },
  guards: {
    ejectionIsAllowed: ({ event }) =>
      event.type === 'CONSECUTIVE_ERRORS' &&
      !event.othersFailToo &&
      event.healthyOthers >= 1 &&
      event.ejectedOthers < event.ejectedMax &&
      (event.projectedUtilization ?? 0) <= event.utilizationMax,
    sessionsCanMove: ({ event }) =>
      event.type === 'CONSECUTIVE_ERRORS' &&
      !event.othersFailToo &&
      event.healthyOthers + event.ejectedOthers >= 1,
  },
  delays: {
    ejectionTime: ({ event }) => ('ejectionMs' in event ? event.ejectionMs : 0),
  },
  actions: {
    startEjection: effect<Ejection>(),
    reportEjectionRefused: effect(),
    awaitProbe: effect(),
    returnToService: effect(),
    reportDrain: effect(),
  },
}).createMachine({
  id: 'balancer.endpoint',
  initial: 'healthy',
  states: {
    healthy: {
      description: 'In service: the strategy may pick it.',
      on: {
        CONSECUTIVE_ERRORS: [
          {
            guard: 'ejectionIsAllowed',
            target: 'ejected',
            actions: { type: 'startEjection', params: ejectionOf },
          },
          { actions: 'reportEjectionRefused' },
        ],
        // PROBE_SUCCEEDED: an endpoint whose ejection was refused is probed too, but has never left the service.
        DRAIN: 'draining',
      },
    },
    ejected: {
      description: 'Out of service as an outlier. Each consecutive ejection lasts longer.',
      after: { ejectionTime: 'probing' },
      on: {
        // CONSECUTIVE_ERRORS: queries routed before the ejection are still failing; that is known already.
        DRAIN: 'draining',
      },
    },
    probing: {
      description: 'Half-open: one request at a time is let through, and its outcome decides.',
      entry: 'awaitProbe',
      on: {
        // CONSECUTIVE_ERRORS: only the probe decides, not what was routed before the ejection.
        PROBE_SUCCEEDED: { target: 'healthy', actions: 'returnToService' },
        PROBE_FAILED: { target: 'ejected', actions: { type: 'startEjection', params: ejectionOf } },
        DRAIN: 'draining',
      },
    },
    draining: {
      description: 'Gets no new requests, except those of its sticky sessions.',
      entry: 'reportDrain',
      on: {
        // PROBE_SUCCEEDED, PROBE_FAILED: the probe was sent before the drain, and cannot end it.
        CONSECUTIVE_ERRORS: {
          guard: 'sessionsCanMove',
          target: 'ejectedWhileDraining',
          actions: {
            type: 'startEjection',
            params: ({ event }) => ({ ...ejectionOf({ event }), ejectionMs: Infinity }),
          },
        },
        RESUME: 'probing',
      },
    },
    ejectedWhileDraining: {
      description:
        'Failed while draining, so its sticky sessions move. It is not probed until it is resumed.',
      // CONSECUTIVE_ERRORS, DRAIN: it is out of service already.
      on: { RESUME: 'probing' },
    },
  },
});
