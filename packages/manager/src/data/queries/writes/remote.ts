/**
 * Sends writes to the leader on behalf of a gateway or a client. Reads take the path in `read-router.ts`.
 *
 * When a node fails, the write is retried on the next one with the same client ID and sequence number, so a write whose
 * response was lost is not executed twice.
 */
import { type Clock, ClusterError } from '@cluster/core';
import { describeError, ticketOf } from '@cluster/core/support';
import type { QueryResult, SessionMark, SqlValue } from '@cluster/transactions';
import type { Deadline } from '../../../base/deadline.ts';
import { managerError, remotePermissionError } from '../../../base/errors.ts';
import type { MessageOf } from '../../../network/messaging/messages.ts';
import { type BoundMark, type BoundSession, plainMark } from '../../../network/messaging/session-owner.ts';
import type { Priority } from '../../../base/types.ts';
import type { Failover } from '../../../replication/failover.ts';
import { CallerWindows } from '../../../replication/proposals/caller-windows.ts';
import { rejectedAt } from '../../../replication/proposals/write-outcome.ts';
import { isSessionLost, type Release, sessionLost, Writer } from '../../../replication/proposals/writer.ts';

export interface RemoteCall {
  readonly priority?: Priority | undefined;
  readonly signal?: AbortSignal | undefined;
  readonly timeoutMs: number;
  /** As in `Attempt`. */
  readonly isShortened?: boolean | undefined;
  /** As in `QueryToSend`. */
  readonly client?: string | undefined;
}

export interface RemotePort {
  query(to: string, message: MessageOf<'Query'>, call: RemoteCall): Promise<MessageOf<'QueryResult'>>;
  /** @param owner the identity for which it is opened; null = this process itself. */
  openWriter(to: string, owner: string | null, call: RemoteCall): Promise<number>;
  /** As `openWriter`, for a bound session. Null: that node cannot open one. */
  openBound?(to: string, owner: string | null, call: RemoteCall): Promise<BoundSession | null>;
}

export interface QueryToSend {
  readonly sql: string;
  readonly params: readonly SqlValue[];
  readonly consistency: 'stale' | 'linearizable';
  /** The identity on whose behalf this process acts; null = itself. */
  readonly actor: string | null;
  /** The client for which this node's application writes. The write takes that client's share, and may use a session of either. */
  readonly client?: string | undefined;
  readonly key: string | null;
  readonly minIndex: number;
  readonly routed: boolean;
}

/** The codec is fastest with all fields, in this order. */
export const queryMessage = (
  { sql, params, consistency, minIndex, actor, key, routed }: QueryToSend,
  session: BoundMark | null,
  timeoutMs: number,
): MessageOf<'Query'> => ({
  kind: 'Query',
  sql,
  params: [...params],
  consistency,
  minIndex,
  session: session && plainMark(session),
  actor: session?.owner ?? actor,
  key,
  routed,
  timeoutMs,
});

export interface RemoteOptions {
  readonly clock: Clock;
  readonly port: RemotePort;
  readonly failover: Pick<Failover, 'call'>;
  /** Releases results of this process's own client session. */
  readonly release?: Release;
  /** Whether a routed query is meant for the next node in turn, instead of the leader. */
  readonly staysAtNode?: boolean;
}

export class RemoteQueries {
  readonly #options: RemoteOptions;
  readonly #writer: Writer;
  readonly #windows = new CallerWindows();
  /** Why a node has refused the last attempt to open a client session; null: not because of a long write. */
  #openBlocker: ClusterError | null = null;

  constructor(options: RemoteOptions) {
    this.#options = options;
    this.#writer = new Writer(
      options.clock,
      (deadline) => this.openWriter(null, deadline),
      options.port.openBound && ((deadline) => this.openBound(null, deadline)),
      options.release,
    );
  }

  /**
   * Executes any statement, exactly once.
   * @param session default: the next mark of this process's own client session.
   * @param isRelayed whether it comes from another process, which retries it with that mark.
   */
  async write(
    query: QueryToSend,
    session: SessionMark | undefined,
    priority: Priority | undefined,
    deadline: Deadline,
    isRelayed = false,
  ): Promise<QueryResult> {
    if (session !== undefined)
      return this.#windows.run(session, deadline, () =>
        this.#askAs(query, session, priority, deadline, { isRelayed }),
      );
    let isSent = false;
    try {
      return await this.#writer.use(deadline, (mark) => {
        isSent = true;
        return this.#askAs(query, mark, priority, deadline, { isImplicit: true });
      });
    } catch (error) {
      throw (
        (!isSent && this.#writer.of(priority).marks === null && deadline.leftMs <= 0
          ? this.#openBlocker
          : null) ?? error
      );
    }
  }

  /** Runs the work with the next mark of this process's own client session. */
  withMark<T>(deadline: Deadline, work: (mark: SessionMark) => Promise<T>): Promise<T> {
    return this.#writer.use(deadline, work);
  }

  /** Releases the results that this process has received. It never rejects. */
  release(timeoutMs: number): Promise<void> {
    return this.#writer.release(timeoutMs);
  }

  openWriter(owner: string | null, deadline: Deadline): Promise<number> {
    return this.#open(deadline, (to, call) => this.#options.port.openWriter(to, owner, call));
  }

  openBound(owner: string | null, deadline: Deadline): Promise<BoundSession> {
    return this.#open(deadline, async (to, call) => {
      const bound = await this.#options.port.openBound?.(to, owner, call);
      if (bound) return bound;
      throw managerError('MANAGER_NO_ENDPOINT', `${to} cannot open a bound client session.`, {
        retry: 'safe',
      });
    });
  }

  #open<T>(deadline: Deadline, request: (to: string, call: RemoteCall) => Promise<T>): Promise<T> {
    return this.#options.failover.call(deadline, { seeksLeader: true }, (to, { signal, timeoutMs }) =>
      request(to, { signal, timeoutMs }).catch((error: unknown) => {
        const isBlocked = remoteCodeOf(error) === 'MANAGER_WRITES_BLOCKED';
        this.#openBlocker = isBlocked ? managerError('MANAGER_WRITES_BLOCKED', describeError(error)) : null;
        throw this.#openBlocker ?? remotePermissionError(error) ?? error;
      }),
    );
  }

  async #askAs(
    query: QueryToSend,
    session: BoundMark,
    priority: Priority | undefined,
    deadline: Deadline,
    { isImplicit = false, isRelayed = false },
  ): Promise<QueryResult> {
    ticketOf(deadline.signal)?.pin();
    let refusedBy: Set<string> | undefined;
    const seeksLeader = !query.routed || this.#options.staysAtNode !== true;
    const answer = await this.#options.failover.call(
      deadline,
      { seeksLeader, isWrite: true, isRelayed },
      async (to, { hasOthers, isShortened, mayBeApplied, signal, timeoutMs }) => {
        const result = await this.#options.port.query(to, queryMessage(query, session, timeoutMs), {
          client: query.client,
          isShortened,
          priority,
          signal,
          timeoutMs,
        });
        if (result.failure === null) return result;
        const failure = new ClusterError(result.failure);
        if (!isSessionLost(failure.code, isImplicit)) throw rejectedAt(failure, result.index);
        // A downgraded node rejects a bound session. If every other attempt was refused, a new session can take the write.
        if (failure.code === 'MANAGER_SESSION_FORBIDDEN' && !mayBeApplied())
          throw sessionLost(failure, false);
        // Otherwise another node may still know the outcome.
        if (hasOthers() && isImplicit && session.owner !== undefined && refusedBy?.has(to) !== true) {
          (refusedBy ??= new Set()).add(to);
          throw managerError('MANAGER_NO_ENDPOINT', failure.message, { cause: failure, retry: 'unsafe' });
        }
        throw sessionLost(failure, hasOthers());
      },
    );
    const { columns, rows, rowsAffected, lastInsertRowid, nodeId, index } = answer;
    return { columns, rows, rowsAffected, lastInsertRowid, nodeId, index };
  }
}

/** The code of the remote handler's error. */
const remoteCodeOf = (error: unknown): unknown => (error as { readonly remoteCode?: unknown }).remoteCode;
