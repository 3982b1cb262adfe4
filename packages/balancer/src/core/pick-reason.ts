/** The reason of a pick in words, for the trace. */
import type { EndpointTable } from './endpoint-table.ts';
import type { RouteReason } from './explanation.ts';
import type { Restrictions } from './messages.ts';

type ModeOf = (nodeId: string) => string | undefined;

export interface PickFacts {
  readonly nodeId: string;
  readonly reason: RouteReason;
  readonly strategy: string;
  /** The number of endpoints among which the strategy chose. */
  readonly among: number;
  /** The result of {@link unavailableEndpoints}. */
  readonly unavailable: string;
  /** Undefined for an endpoint that was removed. */
  readonly modeOf: ModeOf;
}

const namesMax = 3;
const modeNames: Readonly<Record<string, string>> = {
  ejectedWhileDraining: 'ejected',
  probing: 'on probation',
};
const modeName = (mode = 'removed'): string => modeNames[mode] ?? mode;

/** Like `; y is ejected; z is draining`. Empty if all endpoints are healthy. */
export function unavailableEndpoints(table: EndpointTable, modeOf: ModeOf): string {
  const names = Array.from(table.places(), (place) => table.nameOf(place));
  const out = names.filter((name) => modeOf(name) !== 'healthy');
  const named = out.slice(0, namesMax).map((name) => `; ${name} is ${modeName(modeOf(name))}`);
  return named.join('') + (out.length > namesMax ? `; ${out.length - namesMax} more are out of service` : '');
}

export function pickReason(restrictions: Restrictions, pick: PickFacts): string {
  const { pinned, newSession, candidates, replicas, exclude, preferred } = restrictions;
  const { nodeId, reason, strategy, among, unavailable } = pick;
  if (pinned === nodeId && reason === 'strategy') return 'session is pinned to this endpoint';
  if (reason === 'panic') return 'panic mode, no endpoint is healthy';
  if (pinned !== undefined && pinned !== nodeId) {
    const isBarred =
      exclude?.includes(pinned) === true ||
      candidates?.includes(pinned) === false ||
      replicas?.includes(pinned) === false;
    return isBarred
      ? `session is pinned to ${pinned}, which this request may not use`
      : `session moved from ${pinned}, which is ${modeName(pick.modeOf(pinned))}`;
  }
  if (reason === 'probe') return 'probe after an ejection';
  let text = 'new session, hashed to this endpoint';
  if (newSession === undefined)
    text = among === 1 ? 'the only eligible endpoint' : `chosen by ${strategy} among ${among} endpoints`;
  if (candidates !== undefined) text += '; the request names its candidates';
  if (replicas !== undefined) text += '; only replicas of the key are eligible';
  if (exclude !== undefined && exclude.length > 0) text += '; the request excludes some endpoints';
  if (preferred?.includes(nodeId) === true) text += '; it is preferred';
  return text + unavailable;
}
