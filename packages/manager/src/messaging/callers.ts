/**
 * Tracks on whose behalf this node runs a query. An application's `Query` handler may call `manager.query()`. That
 * call acts for the requesting client: it may use the client's session, and counts against the client's quota.
 */
import type { ClusterError } from '@cluster/core';
import { failureOf, isPromise } from '@cluster/core/support';
import type { AsyncContext } from '@cluster/sessions';
import type { Serve } from './dispatcher.ts';
import type { ClusterMessage } from './messages.ts';
import type { PeerContext } from './ports.ts';
import { type BoundMark, actorOf, identityIn, markOf } from './session-owner.ts';
import { identityOf } from './writer-wire.ts';

/** The sender of the query that is being handled. */
export interface Caller {
  readonly actor: string;
  /** Another node has routed the query here, so it must not be forwarded. */
  readonly isRouted: boolean;
  /** The session mark of the query. */
  readonly mark?: BoundMark | undefined;
}

/** Checks the permissions of a sender. Null: the message is allowed. */
interface Authorizer {
  refusalOf(message: ClusterMessage, context: PeerContext): ClusterError | null;
}

export class Callers {
  readonly #nodeId: string;
  readonly #guard: Authorizer;
  readonly #context: AsyncContext<Caller> | undefined;
  /** The owners of the marks that handlers were given. A handler's own queue loses the async context, or runs in that of another query. */
  readonly #owners = new WeakMap<BoundMark, string>();
  /** The bound marks of the queries that are being handled, by client ID, for a handler that has copied its mark. */
  readonly #inFlight = new Map<number, Set<BoundMark>>();

  /** @param context undefined: handlers of the application act for this node. */
  constructor(nodeId: string, guard: Authorizer, context: AsyncContext<Caller> | undefined) {
    this.#nodeId = nodeId;
    this.#guard = guard;
    this.#context = context;
  }

  /** Undefined for a call of the application itself. */
  get current(): Caller | undefined {
    return this.#context?.getStore();
  }

  /** Adds the owner to a session mark that a handler has taken from its query. @param actor the identity for which it is used. */
  withOwner(session: BoundMark, actor = this.current?.actor): BoundMark {
    const owner = this.#owners.get(session) ?? this.#ownerOfCopy(session, actor);
    return owner !== undefined && identityIn(owner) === actor ? { ...session, owner } : session;
  }

  #ownerOfCopy({ clientId }: BoundMark, actor: string | undefined): string | undefined {
    const marks = [this.current?.mark, ...(this.#inFlight.get(clientId) ?? [])];
    const owners = new Set(marks.map((mark) => (mark?.clientId === clientId ? mark.owner : undefined)));
    const [owner, another] = [...owners].filter((one) => one !== undefined && identityIn(one) === actor);
    // A process from an earlier history of the cluster uses the same client ID. A guess could return the other's cached result.
    return another === undefined ? owner : undefined;
  }

  #whileHandling(mark: BoundMark, handle: () => ReturnType<Serve>): ReturnType<Serve> {
    const marks = this.#inFlight.get(mark.clientId) ?? new Set();
    this.#inFlight.set(mark.clientId, marks.add(mark));
    const end = (): void => {
      marks.delete(mark);
      if (marks.size === 0) this.#inFlight.delete(mark.clientId);
    };
    let answer: ReturnType<Serve> = undefined;
    try {
      return (answer = handle());
    } finally {
      if (isPromise(answer)) answer.then(end, end);
      else end();
    }
  }

  /** Runs work for a client. */
  during<T>(client: string, work: () => Promise<T>): Promise<T> {
    const caller = { actor: identityOf('client', client), isRouted: false, mark: this.current?.mark };
    return this.#context === undefined ? work() : this.#context.run(caller, work);
  }

  /**
   * Call it when the node accepts no more calls. Otherwise the context would slow down every promise for as long as the process
   * runs.
   */
  stop(): void {
    this.#context?.disable?.();
  }

  readonly serve: Serve = (message, context, handle, isBuiltIn) => {
    const refusal = this.#guard.refusalOf(message, context);
    if (message.kind !== 'Query') {
      if (refusal !== null) throw refusal;
      return handle();
    }
    // A response is final for the client. After an error it would retry on the other nodes.
    if (refusal !== null) return { kind: 'QueryResult', nodeId: this.#nodeId, failure: failureOf(refusal) };
    // Before Node 24, the first use of a context permanently slows down every promise in the process.
    if (isBuiltIn || this.#context === undefined) return handle();
    const actor = actorOf(message, context);
    const mark = markOf(message, actor) ?? undefined;
    const caller = { actor, isRouted: message.routed, mark };
    if (message.session !== null) this.#owners.set(message.session, mark?.owner ?? '');
    if (mark?.owner === undefined) return this.#context.run(caller, handle);
    // A handler sees plain identities only.
    message.actor = actor === identityOf(context.role, context.from) ? null : actor;
    return this.#context.run(caller, () => this.#whileHandling(mark, handle));
  };
}
