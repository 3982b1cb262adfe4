/**
 * Records the responses of sessions, and checks that later responses do not contradict them.
 *
 * The state of a session in this world is the epoch at which it began, and all requests that it has run, in order. Each response
 * contains the whole state, which is compared with earlier responses.
 */
import type { TraceSubject } from '@cluster/core/support';
import type { World } from '@cluster/sim';

/** `<epoch at which it began>:<request>,<request>,…` */
export interface SessionState {
  readonly begun: number;
  readonly requests: readonly string[];
}

export const parseState = (text: string): SessionState => {
  const [begun = '0', requests = ''] = text.split(':');
  return { begun: Number(begun), requests: requests === '' ? [] : requests.split(',') };
};

export const stateText = ({ begun, requests }: SessionState): string => `${begun}:${requests.join(',')}`;

interface Known {
  /** By the epoch at which a state began: the longest version of it in any response. */
  readonly told: Map<number, readonly string[]>;
  /** By caller: the latest epoch at which a state began that the caller knows. */
  readonly begunFor: Map<string, number>;
  /** Requests that were reported as lost together with a state, and the epoch at which the next state began. */
  readonly dropped: Map<string, number>;
}

export interface Before {
  readonly told: ReadonlyMap<number, readonly string[]>;
  /** The epoch at which the state began that the caller knew. */
  readonly begun: number | undefined;
}

export class SessionHistory {
  readonly #world: World;
  readonly #subjectOf: (sessionId: string) => TraceSubject;
  readonly #sessions = new Map<string, Known>();

  constructor(world: World, subjectOf: (sessionId: string) => TraceSubject) {
    this.#world = world;
    this.#subjectOf = subjectOf;
  }

  /** The state that is known when a request is sent. The response must contain at least that. */
  before(sessionId: string, caller: string): Before {
    const { told, begunFor } = this.#of(sessionId);
    return { told: new Map(told), begun: begunFor.get(caller) };
  }

  answered(sessionId: string, caller: string, request: string, before: Before, text: string): void {
    const { told, begunFor, dropped } = this.#of(sessionId);
    const { begun, requests } = parseState(text);
    const wrong = (detail: string): void =>
      this.#world.fail(
        'what a session has told stays true',
        `${sessionId}: ${detail}`,
        this.#subjectOf(sessionId),
      );
    if (new Set(requests).size !== requests.length) wrong(`a request ran twice in ${text}`);
    if (requests.at(-1) !== request) wrong(`${request} was answered with ${text}`);
    const late = requests.find((one) => (dropped.get(one) ?? Infinity) <= begun);
    if (late !== undefined) wrong(`${late} went with a lost state, and is in ${text}`);
    // The request ran in a state that was lost later, which its caller has to be told.
    for (const [earlier, list] of told)
      if (earlier !== begun && list.includes(request))
        wrong(`${request} ran in the state of ${earlier}, and again in ${text}`);
    const known = before.told.get(begun) ?? [];
    if (known.some((one, at) => requests[at] !== one)) wrong(`${known.join()} was told, and then ${text}`);
    if (before.begun !== undefined && before.begun !== begun)
      wrong(`${caller} knew the state of ${before.begun}, and was not told of its loss`);
    // Responses may be reordered. Then the caller has not been told yet that the older state was lost.
    begunFor.set(caller, Math.min(begun, begunFor.get(caller) ?? Infinity));
    if (requests.length > (told.get(begun)?.length ?? 0)) told.set(begun, requests);
  }

  /** The caller was told that the state was lost, and starts again. */
  lost(sessionId: string, caller: string, request: string, epoch: number): void {
    const { begunFor, dropped } = this.#of(sessionId);
    begunFor.delete(caller);
    dropped.set(request, epoch);
  }

  #of(sessionId: string): Known {
    let known = this.#sessions.get(sessionId);
    if (known === undefined)
      this.#sessions.set(sessionId, (known = { told: new Map(), begunFor: new Map(), dropped: new Map() }));
    return known;
  }
}
