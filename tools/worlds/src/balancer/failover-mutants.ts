/** Planted bugs in the balancer's failover. */
import type { Balancer, EndpointStatus, PickRequest, Route } from '@cluster/balancer';
import type { FailoverMutant } from './failover-world.ts';

/** Picks among the allowed endpoints that match, or as usual if there are none. */
function pickAmong(
  balancer: Balancer,
  request: PickRequest,
  matches: (endpoint: EndpointStatus) => boolean,
): Route | null {
  const names = balancer
    .endpoints()
    .filter(matches)
    .map(({ nodeId }) => nodeId);
  const candidates = names.filter((name) => request.candidates?.includes(name) !== false);
  return balancer.pick({ ...request, candidates }) ?? balancer.pick(request);
}

/** Dead endpoints that the cap keeps in service attract the requests. */
export const deadLookIdle: FailoverMutant = {
  pick: (balancer, request) =>
    pickAmong(
      balancer,
      request,
      ({ state, errorStreak }) => !request.exclude && state === 'healthy' && errorStreak >= 5,
    ),
};

/** A retry is picked like a first attempt among the endpoints that it has not tried. */
export const retriesUnnoticed: FailoverMutant = {
  pick: (balancer, { exclude = [], ...request }) => {
    const names = request.candidates ?? balancer.endpoints().map(({ nodeId }) => nodeId);
    return balancer.pick({ ...request, candidates: names.filter((name) => !exclude.includes(name)) });
  },
};

export const probesWithoutBackoff: FailoverMutant = { config: { ejection: { baseMs: 1, maxMs: 1 } } };

/** If all candidates fail, any endpoint is picked. */
export const placementIgnored: FailoverMutant = {
  pick: (balancer, request) =>
    balancer.pick(
      balancer.explain(request)?.by === 'panic' ? { ...request, candidates: undefined } : request,
    ),
};

export const strictSessionsMove: FailoverMutant = { config: { affinity: { strict: false } } };

export const oneErrorMovesSessions: FailoverMutant = {
  pick: (balancer, request) => pickAmong(balancer, request, ({ errorStreak }) => errorStreak === 0),
};

/** In panic mode, the nearest endpoint gets every request. */
export const panicPilesUp: FailoverMutant = {
  pick: (balancer, request) => {
    const isPanic = balancer.explain(request)?.by === 'panic';
    return pickAmong(balancer, request, ({ nodeId }) => isPanic && nodeId === 'b0');
  },
};

/** Failing endpoints that the cap keeps in service are skipped for good. */
export const failingNeverProbed: FailoverMutant = {
  pick: (balancer, request) =>
    pickAmong(balancer, request, ({ state, errorStreak }) => state !== 'healthy' || errorStreak < 5),
};
