/**
 * The Raft leader, as this node sees it.
 *
 * `isLeader` turns false as soon as `leave()` or `stop()` is called or the Raft log fails. A partitioned leader reports
 * false once no quorum has responded for `raft.electionTimeoutMinMs` (250 ms). That is checked against the clock at each
 * call, so it also holds right after a process pause. Followers start no election earlier than that, so two nodes report
 * `isLeader` concurrently for at most one message delay. Slow links only lengthen the followers' timeouts: this bound
 * keeps the configured value, because each node measures its own round trips.
 *
 * This bound needs every heartbeat, so the Raft group quiesces only until the application first uses `leadership` or
 * subscribes to events.
 */
import { type CallOptions, type Clock, type ClusterError, EventHub } from '@cluster/core';
import { aborted, onAbort } from '@cluster/core/support';
import { calls } from '../../network/arguments.ts';
import type { LogPort } from '../ports.ts';
import { logMissing, managerError } from '../../base/errors.ts';
import type { FailoverEvent, OverflowEvent, RaftRole } from '../../base/types.ts';

/** The Raft role, term and leader, as this node sees them. */
export interface LeadershipStatus {
  readonly leaderId: string | null;
  readonly term: number;
  /** `none` on a gateway, a stopped node or a node whose Raft log has failed. Such a node knows no leader. */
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

/** How often a waiting caller polls whether a partitioned leader has regained its quorum, since no event reports that. */
const pollMs = 50;

/** What a node knows while it is not in the Raft configuration. */
interface Outside {
  /** The term of its former or discarded log, so that the reported term never falls. */
  readonly term: () => number;
  /** Returns a function that asks a voter for the leader; null if the node knows no voters and expects none. */
  readonly askVoters?: (() => (() => Promise<string | null>) | null) | undefined;
}

/** The Raft leader, as this node sees it. */
export class Leadership {
  readonly #clock: Clock;
  readonly #hub: EventHub<FailoverEvent | OverflowEvent>;
  /** Throws while the manager is not running. */
  readonly #assertOpen: (what: string) => void;
  /** Null if there is no Raft log, and while the manager is not running. */
  readonly #log: () => LogPort | null;

  readonly #logFailure: () => ClusterError | null;

  readonly #onUse: () => void;
  readonly #outside: Outside;

  /**
   * @param logFailure why the local Raft log has stopped.
   * @param onUse called whenever the application reads the leadership.
   * @internal
   */
  constructor(
    clock: Clock,
    assertOpen: (what: string) => void,
    log: () => LogPort | null,
    logFailure: () => ClusterError | null,
    wallNow: () => number,
    eventQueue: number,
    onUse: () => void = () => undefined,
    outside: Outside = { term: () => 0 },
  ) {
    this.#outside = outside;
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
    const log = this.#log();
    return log === null ? { ...noLog, term: this.#outside.term() } : leadershipOf(log);
  }

  get leaderId(): string | null {
    return this.status().leaderId;
  }

  /**
   * Whether this node is the Raft leader. It turns false immediately on `leave()`, `stop()` or a Raft log failure, and
   * after `raft.electionTimeoutMinMs` without a response from a quorum. Two nodes can still both report true for one
   * message delay, so use `term` as a fencing token. For exclusivity across leader changes, use a distributed lock
   * (`leases`).
   *
   * Reading this property permanently disables quiescence, unless `raft.quiesce` is set. Only the first result can be up
   * to a second old.
   */
  get isLeader(): boolean {
    return this.status().isLeader;
  }

  /** Future changes of leader and role, until this node leaves or stops. */
  events(
    options: { readonly signal?: AbortSignal | undefined } = {},
  ): AsyncIterableIterator<FailoverEvent | OverflowEvent> {
    calls.check('leadership.events', {}, options);
    this.#onUse();
    return this.#hub.subscribe(options);
  }

  /**
   * Resolves to the ID of the leader, immediately if one is known.
   * @param options `timeoutMs` has no default: without it and `signal`, the call waits indefinitely.
   * @throws ClusterError `MANAGER_NO_LEADER` on timeout or when this node stops, `MANAGER_ABORTED`, `MANAGER_NOT_VOTER`,
   * `MANAGER_NOT_RUNNING`.
   */
  async waitForLeader(options: CallOptions = {}): Promise<string> {
    calls.check('leadership.waitForLeader', {}, options);
    this.#assertOpen('leadership.waitForLeader');
    const { signal, timeoutMs } = options;
    const askVoters = (this.#logFailure() === null ? this.#outside.askVoters?.() : null) ?? null;
    if (this.#log() === null && askVoters === null) throw logMissing('waitForLeader', this.#logFailure());
    const limit = timeoutMs === undefined ? undefined : timeoutSignal(timeoutMs);
    const events = this.#hub.subscribe({ signal });
    const stopLimit = onAbort(limit, () => void events.return?.());
    try {
      let news = events.next();
      for (;;) {
        const log = this.#log();
        const leaderId = log === null ? ((await askVoters?.()) ?? null) : leadershipOf(log).leaderId;
        if (leaderId !== null) return leaderId;
        const event = await this.#eventOrTimeout(news);
        if (event === null) continue;
        news = events.next();
        if (event.done !== true) continue;
        if (signal?.aborted === true) throw aborted(signal);
        const isLate = limit?.aborted === true;
        const reason = isLate
          ? 'No leader was elected before the timeout.'
          : 'This node stopped before a leader was known.';
        throw managerError('MANAGER_NO_LEADER', reason);
      }
    } finally {
      stopLimit();
      await events.return?.();
    }
  }

  /** @returns null after the poll interval, if no event has arrived by then. */
  #eventOrTimeout<T>(news: Promise<T>): Promise<T | null> {
    return new Promise((resolve) => {
      const timer = this.#clock.setTimer(pollMs, () => resolve(null));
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

// Node fires a timer with a longer delay immediately.
const timerMsMax = 2 ** 31 - 1;

/** `AbortSignal.timeout` accepts integers only, while callers pass a fractional remaining time. */
const timeoutSignal = (timeoutMs: number): AbortSignal =>
  AbortSignal.timeout(Math.ceil(Math.min(Math.max(timeoutMs, 0), timerMsMax)));

export function leadershipOf(log: LogPort | null): LeadershipStatus {
  if (log === null) return noLog;
  const status = log.status();
  const { term, role, commitIndex, appliedIndex, lastIndex, voters, isCutOff } = status;
  const isLeader = role === 'leader' && !isCutOff;
  const leaderId = isCutOff ? null : status.leaderId;
  return { leaderId, term, role, isLeader, commitIndex, appliedIndex, lastIndex, voters };
}
