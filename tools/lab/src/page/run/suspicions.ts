/** Which members the failure detectors of the other nodes suspect, or have declared dead. */
import type { Moment } from './moments.ts';
import type { RunLog } from './run-log.ts';

type View = Readonly<Record<string, unknown>>;

export interface Suspicion {
  /** The worst state that a node gives the member. */
  readonly state: 'suspect' | 'dead';
  /** The nodes that do so. */
  readonly observers: readonly string[];
  /** Whether they are most of the other nodes. */
  readonly isShared: boolean;
}

const prefix = 'member ';
const cache = new WeakMap<View, readonly (readonly [string, Suspicion['state']])[]>();

/** The members that the view of a SWIM core, or a change of it, does not show as alive. */
function suspectsIn(view: View): readonly (readonly [member: string, state: Suspicion['state']])[] {
  const suspects =
    cache.get(view) ??
    Object.entries(view).flatMap(([key, value]) => {
      const [state] = key.startsWith(prefix) ? String(value).split(' ') : [];
      return state === 'suspect' || state === 'dead' ? [[key.slice(prefix.length), state] as const] : [];
    });
  cache.set(view, suspects);
  return suspects;
}

/** By member. Only the views of running nodes count. */
export function suspicionsAt({ nodes }: Moment): ReadonlyMap<string, Suspicion> {
  const found = new Map<string, Record<Suspicion['state'], string[]>>();
  const viewers = new Set<string>();
  for (const [observer, { isUp, silentSince, views }] of nodes) {
    const view = isUp && !silentSince.has('swim') ? views.get('swim') : undefined;
    if (view === undefined) continue;
    viewers.add(observer);
    for (const [member, state] of suspectsIn(view)) {
      const by = found.get(member) ?? { suspect: [], dead: [] };
      by[state].push(observer);
      found.set(member, by);
    }
  }
  return new Map(
    Array.from(found, ([member, by]) => {
      const state = by.dead.length > 0 ? 'dead' : 'suspect';
      const others = viewers.size - Number(viewers.has(member));
      return [member, { state, observers: by[state], isShared: 2 * by[state].length > others }];
    }),
  );
}

/**
 * The nodes of a run, and the members without a trace that one of them has suspected: a killed process leaves none.
 * @param missing those that have gone missing too recently to be suspected.
 */
export function hostsOf(log: RunLog, missing: readonly string[] = []): readonly string[] {
  const hosts = new Set([...log.nodes, ...missing]);
  for (const { core, view } of log.steps)
    if (core === 'swim' && view !== undefined) for (const [member] of suspectsIn(view)) hosts.add(member);
  if (hosts.size === log.nodes.length) return log.nodes;
  return [...hosts].toSorted((a, b) => a.localeCompare(b, 'en', { numeric: true }));
}
