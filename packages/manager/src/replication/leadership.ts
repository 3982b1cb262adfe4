/**
 * The leader of the replicated log, as this node knows it.
 *
 * It never reports this node as leader when it does not act as one any more. From the moment in which `leave()` or `stop()` is called, or
 * the log fails, there is no log to ask, and `isLeader` is false. A leader that is cut off reports that when no majority has answered it
 * for `raft.electionTimeoutMinMs` (250 ms), by its clock at the moment of the call, so also right after its process was suspended. The
 * other nodes elect no new leader earlier than that after they heard the old one, so two nodes report `isLeader` at once for no longer than
 * a message travels.
 *
 * That needs all heartbeats. So the log rests only until the program first asks who leads, or listens to events.
 */
import { aborted, type CallOptions, type Clock, type ClusterError, EventHub, onAbort } from '@cluster/core';
import { calls } from '../arguments.ts';
import type { LogComponent } from './ports.ts';
import { logMissing, managerError } from '../errors.ts';
import type { FailoverEvent, OverflowEvent, RaftRole } from '../types.ts';

/** The replicated log as this node sees it. */
export interface LeadershipStatus {
  readonly leaderId: string | null;
  readonly term: number;
  /** `none` on a node that does not vote, does not run or has lost its log: it knows no leader. */
  readonly role: RaftRole | 'none';
  readonly isLeader: boolean;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly lastIndex: number;
  readonly voters: readonly string[];
}

const noLog: LeadershipStatus = {
  leaderId: null,
  term: 0,
  role: 'none',
  isLeader: false,
  commitIndex: 0,
  appliedIndex: 0,
  lastIndex: 0,
  voters: [],
};

/** How often a waiting caller looks whether a leader that was cut off has reached a majority again, because no event tells that. */
const lookAgainMs = 50;

/** The leader of the replicated log, as this node knows it. */
export class Leadership {
  readonly #clock: Clock;
  readonly #hub: EventHub<FailoverEvent | OverflowEvent>;
  /** Throws while the manager does not run. */
  readonly #assertOpen: (what: string) => void;
  /** Null where there is no log, and while the manager does not run. */
  readonly #log: () => LogComponent | null;

  readonly #logFailure: () => ClusterError | null;

  readonly #onUse: () => void;

  /**
   * @param logFailure why this node has no log any more.
   * @param onUse called whenever the program asks who leads.
   * @internal
   */
  constructor(
    clock: Clock,
    assertOpen: (what: string) => void,
    log: () => LogComponent | null,
    logFailure: () => ClusterError | null,
    wallNow: () => number,
    eventQueue: number,
    onUse: () => void = () => undefined,
  ) {
    this.#onUse = onUse;
    this.#clock = clock;
    this.#assertOpen = assertOpen;
    this.#log = log;
    this.#logFailure = logFailure;
    this.#hub = new EventHub({
      capacity: eventQueue,
      onOverflow: (dropped) => ({ type: 'Overflow', dropped, at: wallNow() }),
    });
  }

  status(): LeadershipStatus {
    this.#onUse();
    return leadershipOf(this.#log());
  }

  get leaderId(): string | null {
    return this.status().leaderId;
  }

  /**
   * Whether this node leads the replicated log. It turns false at once with `leave()`, `stop()` or a failure of the log, and after
   * `raft.electionTimeoutMinMs` without an answer from a majority; nobody else leads before that. Still, two nodes may both be leader for as long
   * as a message travels: store the `term` with what you write, and refuse a lower one. A lease by name outlasts changes of the leader.
   * The first question ends the rest of an idle log for good. Only its answer may be up to a second old.
   */
  get isLeader(): boolean {
    return this.status().isLeader;
  }

  /** Changes of leader and role from now on, until this node leaves or stops. */
  events(
    options: { readonly signal?: AbortSignal } = {},
  ): AsyncIterableIterator<FailoverEvent | OverflowEvent> {
    calls.check('leadership.events', {}, options);
    this.#onUse();
    return this.#hub.subscribe(options);
  }

  /**
   * Resolves to the leader's id, at once when one is known.
   * @param options `timeoutMs` has no default: without it and `signal` the call waits for ever.
   * @throws ClusterError `MANAGER_NO_LEADER` at the timeout or when this node stops, `MANAGER_ABORTED`, `MANAGER_NOT_VOTER`,
   * `MANAGER_NOT_RUNNING`.
   */
  async waitForLeader(options: CallOptions = {}): Promise<string> {
    calls.check('leadership.waitForLeader', {}, options);
    this.#assertOpen('leadership.waitForLeader');
    const { signal, timeoutMs } = options;
    if (this.#log() === null) throw logMissing('waitForLeader', this.#logFailure());
    const limit = timeoutMs === undefined ? undefined : timeoutSignal(timeoutMs);
    const events = this.#hub.subscribe({ signal });
    const stopLimit = onAbort(limit, () => void events.return?.());
    try {
      let news = events.next();
      for (;;) {
        const { leaderId } = leadershipOf(this.#log());
        if (leaderId !== null) return leaderId;
        const event = await this.#newsOrPause(news);
        if (event === null) continue;
        news = events.next();
        if (event.done !== true) continue;
        if (signal?.aborted === true) throw aborted(signal);
        const isLate = limit?.aborted === true;
        const reason = isLate
          ? 'There was no leader in time.'
          : 'This node stopped before a leader was known.';
        throw managerError('MANAGER_NO_LEADER', reason);
      }
    } finally {
      stopLimit();
      await events.return?.();
    }
  }

  /** @returns null after `lookAgainMs`, if there is no news until then. */
  #newsOrPause<T>(news: Promise<T>): Promise<T | null> {
    return new Promise((resolve) => {
      const timer = this.#clock.setTimer(lookAgainMs, () => resolve(null));
      void news.then((event) => {
        timer.cancel();
        return resolve(event);
      });
    });
  }

  /** @internal */
  publish(event: FailoverEvent): void {
    this.#hub.publish(event);
  }

  /** @internal */
  close(): void {
    this.#hub.close();
  }
}

// With a longer time, a timer fires at once.
const timerMsMax = 2 ** 31 - 1;

/** `AbortSignal.timeout` takes whole numbers only; callers compute what is left of their time. */
const timeoutSignal = (timeoutMs: number): AbortSignal =>
  AbortSignal.timeout(Math.ceil(Math.min(Math.max(timeoutMs, 0), timerMsMax)));

export function leadershipOf(log: LogComponent | null): LeadershipStatus {
  if (log === null) return noLog;
  const status = log.status();
  const { term, role, commitIndex, appliedIndex, lastIndex, voters, isCutOff = false } = status;
  const isLeader = role === 'leader' && !isCutOff;
  const leaderId = isCutOff ? null : status.leaderId;
  return { leaderId, term, role, isLeader, commitIndex, appliedIndex, lastIndex, voters };
}
