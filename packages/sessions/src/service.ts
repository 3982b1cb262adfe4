/** `manager.sessions`: the engine with promises, AbortSignals and checked arguments. */
import { type CallOptions, type Clock, Deadline, type Done, toPromise } from '@cluster/core';
import {
  type ControlStore,
  type Held,
  nodeLeaseRecord,
  nodeOfLease,
  type RecordsView,
} from '@cluster/leases';
import { noOptions, sessionCalls } from './calls/call-arguments.ts';
import { randomCaller } from './calls/call-numbers.ts';
import type { CallListener } from './calls/caller.ts';
import { EventStreams, type ListenOptions, type SessionEvent } from './calls/event-stream.ts';
import { SessionCalls } from './calls/session-calls.ts';
import type { SessionChannel, SessionEngine } from './engine.ts';
import { sessionsError, type SessionsErrorCode } from './errors.ts';
import type { OpenSession } from './handler.ts';
import {
  answerListing,
  decodeFound,
  decodePage,
  encodeFindRequest,
  encodeListRequest,
  type ListCursor,
} from './serving/listing.ts';
import type { SessionInfo, SessionManager } from './session-info.ts';
import { type SlotRecord, slotRecord } from './slots/slot-record.ts';
import type { SessionRequest } from './wire/call-wire.ts';

/** Sessions: state that one node serves at a time, with a copy at another node. */
export interface Sessions extends SessionManager {
  /**
   * Lets this node serve sessions from now on. All nodes that call `serve` share the sessions evenly. Each session has a copy at another node.
   * @param open called when a session's first request comes to this node.
   * @throws ClusterError `MANAGER_SESSIONS_SERVED`, `MANAGER_COORDINATION_REQUIRED`, `MANAGER_NOT_RUNNING`
   */
  serve(open: OpenSession): void;
  /**
   * Sends a request to a session, whichever node serves it, and opens the session if there is none. The request runs once, even if its node dies
   * or the session moves meanwhile. Requests that are sent without waiting for the last answer may run in another order. The deadline is
   * `queryTimeoutMs` by default, and 30 s at most. You may reuse `request` at once. The answer is yours, but may share its `buffer` with
   * others: copy it before you transfer it.
   * @throws ClusterError `MANAGER_SESSION_LOST` once when its state is lost, `MANAGER_SESSION_TIMEOUT`, `MANAGER_SESSION_FAILED`,
   * `MANAGER_OVERLOADED`, or the handler's own.
   */
  call(sessionId: string, request: Uint8Array, options?: CallOptions): Promise<Uint8Array>;
  /**
   * Ends a session after the requests that wait for it. Its state is removed, and the next call opens a new session. Without a session, nothing
   * happens.
   * @throws ClusterError `MANAGER_SESSION_LOST`, `MANAGER_SESSION_TIMEOUT`, `MANAGER_UPGRADE_UNFINISHED`
   */
  end(sessionId: string, options?: CallOptions): Promise<void>;
  /**
   * Follows what a session emits, whichever node serves it: each event once and in order. Ends when the signal aborts or this process stops. A
   * session keeps its last 128 events, or 64 KiB of them. A reader that is slower gets `Overflow`, and then what is kept.
   * @throws ClusterError `MANAGER_SESSION_FORBIDDEN`, `MANAGER_UPGRADE_UNFINISHED`
   */
  listen(sessionId: string, options?: ListenOptions): AsyncIterableIterator<SessionEvent>;
}

/** What the sessions of a node are made of. */
export interface SessionServiceOptions {
  readonly nodeId: string;
  readonly clock: Clock;
  readonly engine: SessionEngine;
  readonly records: RecordsView;
  readonly controlStore: Pick<ControlStore, 'commit'>;
  readonly channel: Pick<SessionChannel, 'call'>;
  /** Whether a node seems alive, so that it may still begin to serve sessions. */
  readonly isAlive: (nodeId: string) => boolean;
  readonly timeoutMs: number;
  readonly idleMs: number;
  /** Called when a call begins. What it returns is called when the call has ended. */
  readonly beginCall?: (() => () => void) | undefined;
}

const pauseMs = 50;

/** Sessions at a node of the cluster. */
export class SessionService implements Sessions {
  readonly #options: SessionServiceOptions;
  readonly #calls: SessionCalls;
  readonly #events: EventStreams;

  constructor(options: SessionServiceOptions) {
    this.#options = options;
    const { engine } = options;
    const shared = {
      ...options,
      caller: randomCaller(),
      send: (request: SessionRequest, listener: CallListener, nowMs?: number) => {
        const call = engine.call(request, listener, nowMs);
        return () => engine.caller.cancel(call);
      },
    };
    this.#calls = new SessionCalls({ ...shared, callers: () => engine.callers });
    this.#events = new EventStreams(shared);
  }

  serve(open: OpenSession): void {
    sessionCalls.check('sessions.serve', { open });
    const { engine } = this.#options;
    if (engine.isServing)
      throw sessionsError('MANAGER_SESSIONS_SERVED', 'This node serves sessions already.');
    engine.serve(open);
  }

  /** Throws at once if the arguments are wrong. */
  call(sessionId: string, request: Uint8Array, options: CallOptions = noOptions): Promise<Uint8Array> {
    return this.#calls.call(sessionId, request, options);
  }

  end(sessionId: string, options: CallOptions = {}): Promise<void> {
    return this.#calls.end(sessionId, options);
  }

  listen(sessionId: string, options: ListenOptions = {}): AsyncIterableIterator<SessionEvent> {
    return this.#events.listen(sessionId, options);
  }

  /** Lists all sessions. A session that is opened, closed or moved meanwhile may be missing. */
  async list(options: CallOptions = {}): Promise<readonly SessionInfo[]> {
    sessionCalls.check('sessions.list', {}, options);
    const deadline = this.#deadline(options);
    await this.#readRecords(deadline);
    const found = new Map<string, SessionInfo>();
    for (const ownerId of this.#options.engine.table.owners()) {
      let cursor: ListCursor | null = { slot: 0, skip: 0 };
      while (cursor !== null) {
        const page = decodePage(await this.#ask(ownerId, encodeListRequest(cursor), deadline));
        for (const { sessionId, epoch } of page.sessions) {
          if ((found.get(sessionId)?.epoch ?? 0) <= epoch)
            found.set(sessionId, { sessionId, ownerId, epoch });
        }
        cursor = page.next;
      }
    }
    return [...found.values()];
  }

  /** Finds a session. Null: there is no such session now, and a call would open it. */
  async get(sessionId: string, options: CallOptions = {}): Promise<SessionInfo | null> {
    sessionCalls.check('sessions.get', { sessionId }, options);
    const deadline = this.#deadline(options);
    const slot = this.#options.engine.table.slotOf(sessionId);
    await this.#readRecords(deadline);
    for (;;) {
      const ownerId = this.#options.engine.table.ownerOf(slot);
      if (ownerId === null) return null;
      const { isOwner, epoch, isFound } = decodeFound(
        await this.#ask(ownerId, encodeFindRequest(slot, sessionId), deadline),
      );
      if (isOwner) return isFound ? { sessionId, ownerId, epoch } : null;
      // The slot has just moved, and this node will soon learn where.
      await this.#pause(deadline);
    }
  }

  /**
   * Moves a session to another node, together with all sessions of its slot, which are about a thousandth of all sessions. Calls go on meanwhile.
   * @throws ClusterError `MANAGER_NODE_UNSUITABLE`, or `MANAGER_SESSION_TIMEOUT`, after which the move may still happen.
   */
  async migrate(sessionId: string, toNodeId: string, options: CallOptions = {}): Promise<SessionInfo> {
    sessionCalls.check('sessions.migrate', { sessionId, toNodeId }, options);
    const deadline = this.#deadline(options);
    const { records, engine } = this.#options;
    const slot = this.#options.engine.table.slotOf(sessionId);
    await this.#readRecords(deadline);
    const { clock, isAlive } = this.#options;
    // The node may have called `serve()` just now, so this call waits up to half of its time for the record that says so.
    const giveUpMs = clock.nowMs() + deadline.leftMs / 2;
    for (;;) {
      const lease = records.get(nodeLeaseRecord, toNodeId);
      if (lease === undefined || lease.value.ended || !lease.value.sessions) {
        if (!isAlive(toNodeId) || clock.nowMs() >= giveUpMs)
          throw sessionsError('MANAGER_NODE_UNSUITABLE', `${toNodeId} does not serve sessions.`);
        await this.#pause(deadline);
        continue;
      }
      const now = engine.table.get(slot);
      if (now !== undefined && now.value.owner === lease.value.id)
        return { sessionId, ownerId: toNodeId, epoch: now.value.epoch };
      // If the slot is being moved already, that move has to end first.
      if (now !== undefined && now.value.next === null)
        await this.#requestMove(slot, now, lease.value.id, lease.revision);
      await this.#pause(deadline);
    }
  }

  /** Writes to the slot's record where the slot should go. The caller reads the outcome there, so an error is ignored here. */
  async #requestMove(
    slot: number,
    { value, revision }: Held<SlotRecord>,
    owner: string,
    leaseRevision: number,
  ): Promise<void> {
    // The copy stays, or changes places with the owner.
    const copy = value.copy === owner || value.copy === null ? value.owner : value.copy;
    const conditions = [
      { key: slotRecord.key(slot), revision },
      { key: nodeLeaseRecord.key(nodeOfLease(owner)), revision: leaseRevision },
    ];
    // With its home, the slot would be moved back at once.
    const put = [slotRecord.put(slot, { ...value, next: { owner, copy }, home: undefined })];
    await toPromise((done: Done<unknown>) =>
      this.#options.controlStore.commit({ if: conditions, put, remove: [] }, () =>
        done({ ok: true, value: undefined }),
      ),
    );
  }

  /** Resolves when the records have been read once. */
  async #readRecords(deadline: Deadline<SessionsErrorCode>): Promise<void> {
    const { engine, records } = this.#options;
    engine.follow();
    while (!records.isKnown) await this.#pause(deadline, 'MANAGER_RECORDS_UNAVAILABLE');
  }

  /** Waits until the records may have changed. @throws ClusterError when the time is up, or when this node has stopped. */
  async #pause(
    deadline: Deadline<SessionsErrorCode>,
    code: SessionsErrorCode = 'MANAGER_SESSION_TIMEOUT',
  ): Promise<void> {
    await deadline.sleep(pauseMs);
    if (this.#options.engine.isStopped)
      throw sessionsError('MANAGER_STOPPED', 'This node stopped while the call was under way.');
    deadline.check(code);
  }

  async #ask(
    nodeId: string,
    question: Uint8Array,
    deadline: Deadline<SessionsErrorCode>,
  ): Promise<Uint8Array> {
    const { nodeId: self, engine, channel } = this.#options;
    deadline.check('MANAGER_SESSION_TIMEOUT');
    if (nodeId === self) return answerListing(question, engine.slots);
    const answer = toPromise<Uint8Array>((done) =>
      channel.call(nodeId, question, Math.max(1, deadline.leftMs), done),
    );
    return deadline.limit(answer, 'MANAGER_SESSION_TIMEOUT');
  }

  #deadline({ timeoutMs = this.#options.timeoutMs, signal }: CallOptions): Deadline<SessionsErrorCode> {
    const deadline = new Deadline(sessionsError, this.#options.clock, timeoutMs, signal);
    deadline.check('MANAGER_SESSION_TIMEOUT');
    return deadline;
  }
}
