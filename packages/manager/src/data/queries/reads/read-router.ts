/**
 * The routing path of a read, shared by replicas, gateways and clients: pick a node, send, hedge if the response is late, and retry on
 * another node after a failure.
 *
 * An attempt has no timeout of its own, so a long query is not restarted. It ends when its node stops responding to pings, when another
 * attempt wins, or at the caller's deadline. Retries and hedges draw on one budget.
 */
import { type Clock, ClusterError } from '@cluster/core';
import { LazySignal, ticketOf, withTicket } from '@cluster/core/support';
import type { QueryResult, SqlValue } from '@cluster/transactions';
import type { ManagerMetrics } from '../../../base/metrics.ts';
import { Deadline, messageTimeoutMs, retryPauseMs } from '../../../base/deadline.ts';
import { codeOf, managerError, stoppedMeanwhile } from '../../../base/errors.ts';
import type { MessengerComponent } from '../../../network/messaging/ports.ts';
import { Silence } from '../../../network/messaging/silence.ts';
import type { LoadReport, Priority } from '../../../base/types.ts';
import { databaseError } from '../database-error.ts';
import type { OwnWrites, ReadNeeds } from '../own-writes.ts';
import type { BalancerPort, Route } from '../ports.ts';
import { queryMessage, type RemotePort } from '../writes/remote.ts';
import type { ReplicaChoice, RouteRequest } from './replica-choice.ts';
import type { RetryBudget } from './retry-budget.ts';

export interface ReadRequest extends ReadNeeds, Pick<RouteRequest, 'sessionId' | 'ownerId' | 'key'> {
  /** Set if `minIndex` comes from the caller's own writes only. */
  readonly own?: Pick<OwnWrites, 'covered'> | undefined;
  readonly sql: string;
  readonly params: readonly SqlValue[];
  readonly priority: Priority | undefined;
  /** The identity on whose behalf the read runs. Undefined: the sender. */
  readonly caller: string | undefined;
  /** Whether the chosen node must execute the read itself, instead of routing it further. Default true. */
  readonly isFinalHop?: (nodeId: string) => boolean;
  /** Bypasses load balancing: the nodes to try, in this order. */
  readonly only?: readonly string[] | undefined;
}

export interface ReadRouterOptions {
  readonly clock: Clock;
  /** How long a node may be unresponsive. A read without latency history is hedged after this time, too. */
  readonly attemptTimeoutMs: number;
  readonly balancer: Pick<BalancerPort, 'hedge'>;
  readonly budget: RetryBudget;
  readonly metrics: Pick<ManagerMetrics, 'add'>;
  readonly choice: Pick<ReplicaChoice, 'answered' | 'refused'>;
  readonly pick: (request: ReadRequest, exclude: readonly string[]) => Route | null;
  readonly send: RemotePort['query'];
  readonly ping: MessengerComponent['ping'];
  /** Whether this node has stopped, so that no replica will become available. */
  readonly isStopped?: () => boolean;
  /** Whether a read waits until its deadline while no replica can be reached, as it would on a node that has one. */
  readonly waitsForReplica?: () => boolean;
  /** The replica in this process. */
  readonly local?: {
    readonly nodeId: string;
    read(request: ReadRequest, deadline: Deadline): Promise<QueryResult>;
    load(): LoadReport;
  };
  /**
   * For a client, which has no failure detector: called when a node cannot be reached. With it, a read waits until its deadline for the
   * cluster to become available.
   */
  readonly onUnreachable?: (nodeId: string) => void;
}

/** Ends the error of a replica whose log is shorter than `minIndex`. Callers of other releases match it, so it must not change. */
export const beyondLogHint = ' If no replica reaches it, the index is from a different cluster.';

const isUnreachable = ({ code }: ClusterError): boolean =>
  code === 'MANAGER_PEER_LOST' || (code.startsWith('TRANSPORT_') && code !== 'TRANSPORT_REMOTE_ERROR');

/** Whether the node could not start the query, so that a retry adds no load to a database. */
const isUnavailable = (error: ClusterError): boolean =>
  isUnreachable(error) ||
  /^RAFT_|^TRANSPORT_|^MANAGER_(LEFT|NOT_RUNNING|NO_ENDPOINT|REPLICA_BEHIND)$/.test(error.code);

/** Whether the replica has responded, and could serve the read later: it lacks a leader, or it is moving. */
const isNotReady = ({ code, retry }: ClusterError, { consistency, minIndex }: ReadNeeds): boolean =>
  code.startsWith('RAFT_')
    ? retry !== 'useless'
    : // No replica may ever reach the index that a stale read waits for.
      code === 'MANAGER_REPLICA_BEHIND' && (consistency === 'linearizable' || minIndex === 0);

export class ReadRouter {
  readonly #options: ReadRouterOptions;
  readonly #silence: Silence;

  constructor(options: ReadRouterOptions) {
    this.#options = options;
    this.#silence = new Silence(options.clock, options, options.attemptTimeoutMs);
  }

  async read(request: ReadRequest, deadline: Deadline): Promise<QueryResult> {
    const { attemptTimeoutMs, budget, choice, clock, metrics, onUnreachable, pick, waitsForReplica } =
      this.#options;
    const isClient = onUnreachable !== undefined;
    const startMs = clock.nowMs();
    budget.deposit(startMs);
    const failed: string[] = [];
    let last: ClusterError | undefined;
    /** Whether no node has failed yet, or the last one has without doing any work. */
    let isFree = true;
    /** Whether there is a reason to expect that some replica will serve the read. */
    let isTransient = false;
    /** Read-your-writes falls back to a linearizable read once, because no replica may ever reach an index of an earlier history. */
    let fallback: 'unused' | 'next' | 'used' = 'unused';
    for (;;) {
      deadline.check('MANAGER_QUERY_TIMEOUT', last);
      const route = pick(request, failed);
      if (route === null) {
        last ??= managerError('MANAGER_NO_ENDPOINT', 'No replica is alive and connected.');
        const mayWait = isFree && (isTransient || waitsForReplica?.() === true);
        if (!mayWait || this.#options.isStopped?.() === true) throw last;
        // That is transient, for example after all replicas have just started.
        failed.length = 0;
        await deadline.sleep(retryPauseMs(clock.nowMs() - startMs));
        continue;
      }
      const sentMs = clock.nowMs();
      try {
        if (fallback !== 'next') return await this.#hedged(route, request, failed, deadline);
        fallback = 'used';
        const result = await this.#hedged(
          route,
          { ...request, consistency: 'linearizable' },
          failed,
          deadline,
        );
        request.own?.covered(request.minIndex, result);
        return result;
      } catch (error) {
        last = databaseError(error);
      }
      if (isClient && last.code === 'TRANSPORT_CLOSED') throw stoppedMeanwhile(last, failed.length > 0);
      // Every node would return the same error for a bad statement.
      if (last.fault === 'caller' && !(isClient && last.code === 'MANAGER_NOT_RUNNING')) throw last;
      if (deadline.leftMs <= 0 && last.code !== 'MANAGER_QUERY_TIMEOUT')
        deadline.check('MANAGER_QUERY_TIMEOUT', last);
      failed.push(route.nodeId);
      // Waiting would not help, but another node may serve the group, for example during a rolling upgrade.
      if (last.code === 'MANAGER_GROUP_UNAVAILABLE') {
        choice.refused(route.nodeId);
        isFree = false;
        continue;
      }
      const isRejected =
        last.code === 'MANAGER_LEFT' ||
        codeOf(last) === 'TRANSPORT_PEER_STARTING' ||
        codeOf(last) === 'TRANSPORT_PEER_STOPPING' ||
        (last.code === 'MANAGER_REPLICA_BEHIND' && clock.nowMs() - sentMs < attemptTimeoutMs / 2);
      if (isRejected) choice.refused(route.nodeId);
      // A query that this one has displaced holds its place at the peer until the cancellation arrives.
      const isEarly =
        codeOf(last) === 'TRANSPORT_OVERLOADED' &&
        (request.priority === 'High' || request.priority === 'Critical');
      isFree = isRejected || isEarly || (isClient && isUnavailable(last));
      if (fallback === 'unused' && request.own !== undefined && last.message.endsWith(beyondLogHint)) {
        fallback = 'next';
        isFree = true;
      }
      isTransient ||= isFree || isNotReady(last, request);
      if (isFree) continue;
      // A failover must not fail the reads that a replica would have kept waiting.
      const mayWait = request.consistency === 'linearizable' || waitsForReplica?.() === true;
      isFree = isNotReady(last, request) || (mayWait && isUnreachable(last));
      if (!isFree && !budget.withdraw(clock.nowMs())) {
        metrics.add('retries_refused');
        throw last;
      }
      metrics.add('queries_retried');
    }
  }

  /** Sends the read to a second replica if the response is late and the retry budget allows it. */
  #hedged(
    route: Route,
    request: ReadRequest,
    failed: readonly string[],
    deadline: Deadline,
  ): Promise<QueryResult> {
    const { attemptTimeoutMs, balancer, budget, clock, pick } = this.#options;
    const at =
      (to: Route) =>
      (lost: AbortSignal): Promise<QueryResult> =>
        this.#attempt(to, request, deadline, lost);
    const atAnother = (): ReturnType<typeof at> | null => {
      const another = pick(request, [...failed, route.nodeId]);
      if (another === null || budget.withdraw(clock.nowMs())) return another && at(another);
      another[Symbol.dispose]();
      return null;
    };
    return balancer.hedge(at(route), atAnother, route.nodeId, request.sql, {
      stuckMs: attemptTimeoutMs,
      lazySignals: true,
    });
  }

  /** @param lost aborts when another replica has responded first. */
  async #attempt(
    route: Route,
    request: ReadRequest,
    deadline: Deadline,
    lost: AbortSignal,
  ): Promise<QueryResult> {
    const { choice, clock, local, onUnreachable, send } = this.#options;
    const { nodeId } = route;
    const startMs = clock.nowMs();
    const done = (ok: boolean | null, load: LoadReport | null, error?: unknown): void =>
      route.done({ ok, error, latencyMs: clock.nowMs() - startMs, load: load ?? undefined });
    // The caller chooses its deadline, so reaching it is neither a success nor an error of the node.
    const abandon = (abortedBy: 'timeout' | 'caller'): void => route.done({ ok: null, abortedBy });
    const either = deadline.signal && new LazySignal();
    const unfollowCaller = either?.follow(deadline.signal);
    either?.follow(lost);
    const signal = either ?? lost;
    try {
      if (nodeId === local?.nodeId) {
        const result = await local.read(
          request,
          new Deadline(
            clock,
            deadline.dueMs - startMs,
            withTicket(signal, ticketOf(deadline.signal)),
          ).ofRead(),
        );
        done(true, local.load());
        return result;
      }
      const { sql, params, consistency, minIndex, key = null, priority, caller: actor = null } = request;
      const timeoutMs = messageTimeoutMs(deadline.dueMs - startMs);
      const routed = request.isFinalHop?.(nodeId) ?? true;
      const message = queryMessage(
        { sql, params, consistency, minIndex, key, routed, actor },
        null,
        timeoutMs,
      );
      const response = await this.#silence.unlessSilent(nodeId, signal, (orSilent) =>
        send(nodeId, message, { priority, signal: orSilent, timeoutMs }),
      );
      const { failure, load, columns, rows, rowsAffected, lastInsertRowid, index } = response;
      // Neither a bad statement nor replication lag says anything about the speed of the node.
      if (failure?.code === 'MANAGER_SESSION_REQUIRED') done(null, load);
      else if (failure?.code === 'MANAGER_QUERY_TIMEOUT' && deadline.leftMs <= 0) abandon('timeout');
      else if (failure?.code !== 'MANAGER_REPLICA_BEHIND')
        done(failure === null || failure.fault === 'caller', load, failure);
      if (failure !== null) throw new ClusterError(failure);
      if (index !== null) choice.answered(nodeId, index);
      const seen = consistency === 'stale' && minIndex === 0 ? null : index;
      return {
        columns,
        rows,
        rowsAffected,
        lastInsertRowid,
        index: seen,
        nodeId: routed ? nodeId : response.nodeId,
      };
    } catch (thrown) {
      const error = databaseError(thrown);
      // Only the first outcome of a route counts, so this has no effect after a response.
      if (lost.aborted) done(null, null);
      else if (error.code === 'MANAGER_REPLICA_BEHIND' || error.code === 'MANAGER_GROUP_UNAVAILABLE')
        route[Symbol.dispose]();
      else if (deadline.signal?.aborted === true)
        abandon(
          (deadline.signal.reason as Partial<Error> | null)?.name === 'TimeoutError' ? 'timeout' : 'caller',
        );
      else if (deadline.leftMs <= 0) abandon('timeout');
      else {
        done(error.fault === 'caller', null, isUnreachable(error) ? undefined : error);
        if (error.fault !== 'caller' && isUnreachable(error)) onUnreachable?.(nodeId);
      }
      throw error;
    } finally {
      unfollowCaller?.();
    }
  }
}
