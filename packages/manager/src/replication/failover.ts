/**
 * Sends a call to one node after another, until one gives a final response. Gateways and clients use it for calls that are safe to retry.
 */
import type { Clock, ClusterError } from '@cluster/core';
import { type Deadline, renewed, retryPauseMs } from '../deadline.ts';
import { asClusterError, codeOf, managerError, stoppedMeanwhile } from '../errors.ts';
import { classify } from '../messaging/peer-support.ts';
import { afterDoubt } from './proposals/write-outcome.ts';

/** A node could not refuse a shorter attempt in time, so the outcome of the write would become unknown. */
const attemptMinMs = 250;

/** The nodes that can take a call. */
export interface Targets {
  /** In a stable order. */
  all(): readonly string[];
  /** The node to try first, usually the leader; null if unknown. @param next the target that is next in turn. */
  first(all: readonly string[], next: string | undefined): string | null;
  /** Reports that the result of `first` has failed. */
  failed(nodeId: string): void;
}

export interface FailoverOptions {
  readonly clock: Clock;
  readonly targets: Targets;
  /** How long one node may take to respond. */
  readonly attemptTimeoutMs: number;
}

export class Failover {
  readonly #options: FailoverOptions;
  #preferred = 0;

  constructor(options: FailoverOptions) {
    this.#options = options;
  }

  /**
   * @param seeksLeader whether the leader is tried first, if it is known.
   * @param isWrite whether its error has to say that an earlier attempt may have been applied.
   */
  async call<T>(
    firstDeadline: Deadline,
    seeksLeader: boolean,
    ask: (to: string, timeoutMs: number, attempt: number, mayBeApplied: boolean) => Promise<T>,
    isWrite = false,
  ): Promise<T> {
    const { clock } = this.#options;
    const startMs = clock.nowMs();
    let deadline = firstDeadline;
    let last: ClusterError | undefined;
    /** The node that has made the last attempt wait, and has not proposed it. */
    let waitingAt: string | null = null;
    let mayBeInLog = false;
    /** Whether an attempt has ended with an unknown outcome. */
    let isInDoubt = false;
    /** Unlike `isInDoubt`, this also counts the attempts at nodes that may be old. */
    let mayBeApplied = false;
    const outdated = new Set<string | undefined>();
    for (let attempt = 1; ; attempt++) {
      if (last !== undefined && waitingAt !== null) {
        // As at a replica, the default timeout starts again while the write is being checked, or may be in the log.
        if (mayBeInLog || last.code === 'MANAGER_WRITE_PENDING')
          deadline = renewed(clock, deadline) ?? deadline;
        if (!mayBeInLog && deadline.leftMs < attemptMinMs) throw last;
      }
      deadline.check('MANAGER_QUERY_TIMEOUT', last);
      const targets = this.#options.targets.all();
      const at = this.#preferred;
      const next = targets[at % Math.max(1, targets.length)];
      const leader = seeksLeader && attempt === 1 ? this.#options.targets.first(targets, next) : null;
      const to: string | undefined = waitingAt ?? leader ?? next;
      try {
        if (to === undefined)
          throw managerError('MANAGER_NO_ENDPOINT', 'No node is known to send the query to.');
        const timeoutMs = Math.min(this.#options.attemptTimeoutMs, deadline.leftMs);
        return await ask(to, Math.max(1, Math.ceil(timeoutMs)), attempt, mayBeApplied);
      } catch (error) {
        last = asClusterError(error, 'MANAGER_QUERY_FAILED');
        mayBeApplied ||= mayHaveRun(last);
        if ((error as { remoteCode?: unknown }).remoteCode === 'MANAGER_RATE_LIMITED')
          throw managerError('MANAGER_RATE_LIMITED', last.message, { cause: last });
        if (last.code === 'TRANSPORT_CLOSED') throw stoppedMeanwhile(last, attempt > 1);
        if (isFinal(last)) throw isWrite && isInDoubt ? afterDoubt(last) : last;
        // Nodes take calls for a Raft group since 0.4. One that is only restarting may have applied an earlier attempt.
        const mayBeOld =
          codeOf(last) === 'MANAGER_GROUP_UNAVAILABLE' || classify(last, '0.4') === 'undetermined';
        if (!isInDoubt && mayBeOld && outdated.add(to).size >= targets.length) throw upgradeNeeded(last);
        waitingAt = isWaiting(last) ? (to ?? null) : null;
        if (waitingAt !== null) continue;
        mayBeInLog = true;
        isInDoubt ||= mayHaveRun(last) && !mayBeOld;
        if (leader !== null) {
          this.#options.targets.failed(leader);
          continue;
        }
        if (this.#preferred === at) this.#preferred = (at + 1) % Math.max(1, targets.length);
        const haveAllFailed = attempt % Math.max(1, targets.length) === 0;
        // More attempts would only be more load. The refusal says nothing about an earlier attempt.
        if (haveAllFailed && last.code === 'MANAGER_OVERLOADED')
          throw isInDoubt ? deadline.error('MANAGER_QUERY_TIMEOUT', last) : last;
        // The cause needs time.
        if (haveAllFailed) await deadline.sleep(retryPauseMs(clock.nowMs() - startMs));
      }
    }
  }
}

const upgradeNeeded = (cause: ClusterError): ClusterError =>
  codeOf(cause) === 'MANAGER_GROUP_UNAVAILABLE'
    ? managerError('MANAGER_GROUP_UNAVAILABLE', cause.message, { cause })
    : managerError(
        'MANAGER_NOT_VOTER',
        'This node has no replica, and the voters run a release that cannot take the call for it.',
        { cause },
      );

const mayHaveRun = ({ code, retry, stateChanged }: ClusterError): boolean =>
  // The last is a response that could not be decoded.
  retry === 'unsafe' || stateChanged || code === 'MANAGER_MESSAGE_REFUSED';

const isWaiting = ({ code }: ClusterError): boolean =>
  code === 'MANAGER_WRITES_BLOCKED' || code === 'MANAGER_WRITE_PENDING';

/** Whether every node would give the same error, because it is the fault of the statement or of the caller. */
const isFinal = (error: ClusterError): boolean =>
  error.code === 'MANAGER_SESSION_EXPIRED' ||
  // This is the result of the sequence on every node.
  error.code === 'MANAGER_DATA_HELD' ||
  // A node may have lost its replica, or not have it yet.
  (error.retry === 'useless' && error.fault === 'caller' && error.code !== 'MANAGER_NOT_VOTER');
