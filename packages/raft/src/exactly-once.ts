/**
 * Proposals that are applied exactly once (thesis 6.3), without the caller's bookkeeping: this class opens a client session, numbers the
 * commands, and retries each with the same sequence number until its result is known.
 *
 * A session remembers the results of its `sessionResultsMax` highest sequences. So a command waits while it is that far ahead of the
 * oldest one in flight, whose retry would otherwise be rejected.
 */
import type { Clock, ClusterError, Done, Outcome } from '@cluster/core';
import { CachedResults } from '@cluster/core/support';
import type { ProposalResult } from './calls.ts';
import { aborted, asUnsafe, noLeader, timedOut, tooManyPending } from './errors.ts';
import type { RaftReplica } from './replica.ts';

type Replica = Pick<RaftReplica, 'config' | 'openSession' | 'propose' | 'releaseResults' | 'status'> & {
  readonly core: Pick<RaftReplica['core'], 'sessionOwner'>;
};

interface Session {
  readonly clientId: number;
  /** The sequences without a result, lowest first. */
  readonly inFlight: Set<number>;
  next: number;
  readonly cached: CachedResults;
  isReleasing: boolean;
}

interface Call {
  readonly command: Uint8Array;
  readonly finish: Done<ProposalResult>;
  /** Stops waiting for the attempt in flight. Null until the command is proposed. */
  cancel: (() => void) | null;
  isDone: boolean;
}

const transientCodes = new Set(['RAFT_NO_LEADER', 'RAFT_TIMEOUT', 'RAFT_OUTCOME_UNKNOWN']);

export class ExactlyOnceProposer {
  readonly #replica: Replica;
  readonly #clock: Clock;
  readonly #queue = new Set<Call>();
  #session: Session | null = null;
  #isOpening = false;
  #isDispatching = false;

  constructor(replica: Replica, clock: Clock) {
    this.#replica = replica;
    this.#clock = clock;
  }

  /** @returns a function that stops waiting: `done` then gets `RAFT_ABORTED`. */
  propose(command: Uint8Array, timeoutMs: number, done: Done<ProposalResult>): () => void {
    const { groupId, pendingProposalsMax } = this.#replica.config;
    const finish: Done<ProposalResult> = (outcome) => {
      if (call.isDone) return;
      call.isDone = true;
      timer?.cancel();
      this.#queue.delete(call);
      if (!outcome.ok) call.cancel?.();
      done(outcome);
    };
    const call: Call = { command, finish, cancel: null, isDone: false };
    const fail = (error: ClusterError): void => finish({ ok: false, error });
    const expire = (): void =>
      fail(call.cancel === null ? noLeader(groupId) : asUnsafe(timedOut(groupId, 'safe')));
    const timer = timeoutMs === Infinity ? null : this.#clock.setTimer(Math.max(0, timeoutMs), expire);
    if (this.#queue.size >= pendingProposalsMax) fail(tooManyPending(groupId));
    else this.#queue.add(call);
    this.#dispatch();
    return () => fail(call.cancel === null ? aborted(groupId, 'safe') : asUnsafe(aborted(groupId, 'unsafe')));
  }

  /** Proposes as many queued commands as the session can remember. */
  #dispatch(): void {
    // A refused proposal completes synchronously, and must not recurse through the whole queue.
    if (this.#isDispatching) return;
    this.#isDispatching = true;
    for (const call of this.#queue) {
      const session = this.#liveSession();
      if (session === null) break;
      const [lowest = session.next] = session.inFlight;
      if (session.next - lowest >= this.#replica.config.sessionResultsMax) break;
      this.#queue.delete(call);
      session.inFlight.add(session.next);
      this.#attempt(call, session, session.next++, false);
    }
    this.#isDispatching = false;
    if (this.#session === null && this.#queue.size > 0) this.#open();
  }

  /** An idle session is closed when others need its room. A new command then gets a new session instead of an error. */
  #liveSession(): Session | null {
    const replica = this.#replica;
    const clientId = this.#session?.clientId;
    const isUnknown = clientId !== undefined && replica.core.sessionOwner(clientId) === undefined;
    if (isUnknown && replica.status().appliedIndex >= clientId) this.#session = null;
    return this.#session;
  }

  #open(): void {
    if (this.#isOpening) return;
    this.#isOpening = true;
    this.#replica.openSession((outcome) => {
      this.#isOpening = false;
      if (outcome.ok)
        this.#session = {
          clientId: outcome.value,
          inFlight: new Set(),
          next: 1,
          cached: new CachedResults(),
          isReleasing: false,
        };
      else if (!isTransient(outcome)) for (const call of this.#queue) call.finish(outcome);
      this.#dispatch();
    });
  }

  /** @param mayBeApplied whether an earlier attempt may have been applied. */
  #attempt(call: Call, session: Session, sequence: number, mayBeApplied: boolean): void {
    const key = { clientId: session.clientId, sequence };
    let isRefused = true;
    call.cancel = this.#replica.propose(call.command, { session: key }, (outcome) => {
      if (!call.isDone && isTransient(outcome)) return this.#attempt(call, session, sequence, true);
      session.inFlight.delete(sequence);
      if (outcome.ok) session.cached.add(sequence, outcome.value.result.length);
      this.#release(session);
      if (outcome.ok || (isRefused && !mayBeApplied)) call.finish(outcome);
      else call.finish({ ok: false, error: asUnsafe(outcome.error) });
      if (!outcome.ok && outcome.error.code === 'RAFT_SESSION_EXPIRED' && this.#session === session)
        this.#session = null;
      this.#dispatch();
    });
    isRefused = false;
  }

  /** Releases the results that have arrived, once they are large. After a failure, the next result tries again. */
  #release(session: Session): void {
    const [lowest = session.next] = session.inFlight;
    const sequence = lowest - 1;
    if (session.isReleasing || !session.cached.isDue(sequence)) return;
    session.isReleasing = true;
    this.#replica.releaseResults({ clientId: session.clientId, sequence }, (outcome) => {
      session.isReleasing = false;
      if (!outcome.ok) return;
      session.cached.released(sequence);
      this.#release(session);
    });
  }
}

const isTransient = (outcome: Outcome<unknown>): boolean =>
  !outcome.ok && transientCodes.has(outcome.error.code);
