/** The reason of a pick in words, for the trace. */
import type { EndpointTable } from './endpoint-table.ts';
import type { RouteReason } from './explanation.ts';
import type { Restrictions } from './messages.ts';

/** Undefined for an endpoint that was removed. */
type ModeOf = (nodeId: string) => string | undefined;

export interface PickFacts {
  readonly nodeId: string;
  readonly reason: RouteReason;
  readonly strategy: string;
  /** The number of endpoints among which the strategy chose. */
  readonly among: number;
  /** The session keeps its pin. */
  readonly isDetour: boolean;
}

const namesMax = 3;
const modeNames: Readonly<Record<string, string>> = {
  ejectedWhileDraining: 'ejected',
  probing: 'on probation',
};
const modeName = (mode = 'removed'): string => modeNames[mode] ?? mode;

/** Like `; y is ejected; z is draining`. Empty if all endpoints are healthy. */
function unavailableEndpoints(table: EndpointTable, modeOf: ModeOf): string {
  const names = Array.from(table.slots(), (slot) => table.nameOf(slot));
  const out = names.filter((name) => modeOf(name) !== 'healthy');
  const named = out.slice(0, namesMax).map((name) => `; ${name} is ${modeName(modeOf(name))}`);
  return named.join('') + (out.length > namesMax ? `; ${out.length - namesMax} more are out of service` : '');
}

export class PickReasons {
  readonly #table: EndpointTable;
  readonly #modeOf: ModeOf;
  /** Null if the modes have changed since the last pick. */
  #unavailable: string | null = null;
  /** The last choice of a strategy. Most picks share its string, because a trace holds thousands of them. */
  #last = { strategy: '', among: 0, text: '' };

  constructor(table: EndpointTable, modeOf: ModeOf) {
    this.#table = table;
    this.#modeOf = modeOf;
  }

  modesChanged(): void {
    this.#unavailable = null;
  }

  of(restrictions: Restrictions, pick: PickFacts): string {
    const { pinned, newSession, candidates, replicas, exclude, preferred } = restrictions;
    const { nodeId, reason } = pick;
    if (reason === 'panic') return 'panic mode, no endpoint is healthy';
    if (pinned !== undefined && pinned !== nodeId)
      return this.#whyNotPinned(pinned, restrictions, pick.isDetour);
    if (reason === 'probe')
      return this.#modeOf(nodeId) === 'failing' ? 'probe of a failing endpoint' : 'probe after an ejection';
    if (pinned !== undefined) return 'session is pinned to this endpoint';
    let text = newSession === undefined ? this.#choice(pick) : 'new session, hashed to this endpoint';
    if (candidates !== undefined) text += '; the request names its candidates';
    if (replicas !== undefined) text += '; only replicas of the key are eligible';
    if (exclude !== undefined && exclude.length > 0) text += '; the request excludes some endpoints';
    if (preferred?.includes(nodeId) === true) text += '; it is preferred';
    return text + (this.#unavailable ??= unavailableEndpoints(this.#table, this.#modeOf));
  }

  #choice({ strategy, among }: PickFacts): string {
    if (among === 1) return 'the only eligible endpoint';
    if (strategy !== this.#last.strategy || among !== this.#last.among)
      this.#last = { strategy, among, text: `chosen by ${strategy} among ${among} endpoints` };
    return this.#last.text;
  }

  #whyNotPinned(pinned: string, { candidates, replicas, exclude }: Restrictions, isDetour: boolean): string {
    const isBarred =
      exclude?.includes(pinned) === true ||
      candidates?.includes(pinned) === false ||
      replicas?.includes(pinned) === false;
    return isBarred
      ? `session is pinned to ${pinned}, which this request may not use`
      : `session ${isDetour ? 'stays pinned to' : 'moved from'} ${pinned}, which is ${modeName(this.#modeOf(pinned))}`;
  }
}
