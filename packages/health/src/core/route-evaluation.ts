/** Compares the best relay with the direct path, with hysteresis. The result is the event for the route machine. */
import type { HealthConfig } from '../config.ts';
import type { RouteEvent } from './route.machine.ts';
import type { ReportedLink } from './link.ts';
import { costMs, type Relay, type RouteFigures } from './routes.ts';

/** @param route is updated with the new statistics. */
export function evaluateRoute(
  route: RouteFigures,
  direct: ReportedLink,
  best: Relay | null,
  { relayGainMs, relayGainRatio, relayRounds }: HealthConfig,
): RouteEvent {
  const isDead = direct.state === 'down';
  const directMs = costMs(direct);
  // Nothing is known about a path before its first response.
  const savesMs = best === null || directMs === Infinity ? 0 : directMs - best.costMs;
  const isBetter = savesMs >= relayGainMs && savesMs >= relayGainRatio * directMs;
  // A relay in use stays while it saves half of what is needed to choose it.
  const isDirectSufficient = savesMs < relayGainMs / 2 || savesMs < (relayGainRatio / 2) * directMs;
  route.betterInRow = isBetter ? route.betterInRow + 1 : 0;
  route.pointlessInRow = isDirectSufficient && !isDead ? route.pointlessInRow + 1 : 0;
  const isNewRelay = best !== null && route.relay !== best.node;
  route.relay = best?.node ?? null;
  route.savesMs = savesMs;
  const event: RouteEvent = {
    type: 'ROUTE_EVALUATED',
    isDead,
    hasRelay: best !== null,
    isNewRelay,
    isRelayFaster: route.betterInRow >= relayRounds,
    isDirectSufficient: isDirectSufficient && (route.wasDead || route.pointlessInRow >= relayRounds),
  };
  if (isDead) route.wasDead = true;
  else if (isDirectSufficient) route.wasDead = false;
  return event;
}
