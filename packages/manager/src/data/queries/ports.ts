/** The ports of the query path: the load balancer, which `balancer-adapter.ts` implements, and the two ends of a request. */
import type { ClusterError } from '@cluster/core';
import type { Ticket } from '@cluster/core/support';
import type { LoadReport, Priority, RoutingChange, RoutingStrategy } from '../../base/types.ts';
import type { PeerContext, SendOptions } from '../../network/messaging/ports.ts';
import type { CallOutcome, QueryRequest, ServerReport } from '../../network/messaging/query-request.ts';

/** The node that was chosen for a query. */
export interface Route extends Disposable {
  readonly nodeId: string;
  /** `ok` is null for a cancelled query. */
  done(outcome: {
    readonly ok: boolean | null;
    /** The error that the node has returned. It may be the fault of the query. */
    readonly error?: unknown;
    readonly latencyMs?: number | undefined;
    readonly load?: LoadReport | undefined;
    /** Set if the caller's deadline or signal has ended the query. */
    readonly abortedBy?: 'timeout' | 'caller' | undefined;
  }): void;
}

/** A node that may get queries. */
export interface Endpoint {
  readonly nodeId: string;
  readonly weight: number;
  readonly datacenter: string;
  readonly rack: string;
}

/** The query load that a node receives from all nodes. */
export interface Demand {
  readonly queriesPerSecond: number;
  /** The busiest keys. */
  readonly keys: readonly { readonly key: string; readonly queriesPerSecond: number }[];
}

/** The query that a node is chosen for. */
export interface PickRequest {
  readonly key?: string | undefined;
  /** Nodes that are not replicas of the key can serve it too, but less well. */
  readonly prefersReplicas?: boolean | undefined;
  readonly readOnly?: boolean | undefined;
  readonly candidates?: readonly string[] | undefined;
  /** Preferred nodes. Others are chosen when these are far busier. */
  readonly preferred?: readonly string[] | undefined;
  readonly exclude?: readonly string[] | undefined;
  /** Queries of one session go to one node. */
  readonly sessionId?: string | undefined;
  /** The SQL statement. The balancer may choose by its cost on each node. */
  readonly statement?: string | undefined;
  /** `High` and `Critical` queries should not probe a node that fails. */
  readonly priority?: Priority | undefined;
}

/** The balancer, as the manager uses it. */
export interface BalancerPort {
  /** Whether the queries of a session go to its node even while that node does not respond. */
  readonly isStrict: boolean;
  setEndpoints(endpoints: readonly Endpoint[]): void;
  /** These nodes get only the queries that no other node can take. */
  setUnready(nodeIds: readonly string[]): void;
  readonly strategy: RoutingStrategy;
  setStrategy(name: RoutingStrategy): void;
  /** Records a load that a node has reported outside a query. */
  report(nodeId: string, load: LoadReport): void;
  pick(request: PickRequest): Route | null;
  /** What `pick` would choose now, and why, in one line. */
  explain(request: PickRequest): string | null;
  /** The nodes that the replica map names for the key; undefined: unknown. */
  replicasOf(key: string): readonly string[] | undefined;
  isHotKey(key: string): boolean;
  /** Counts a query that this node has served, from any router. */
  countServed(key: string | undefined): void;
  /** The queries that this node serves. */
  demand(): Demand;
  reportDemand(nodeId: string, demand: Demand): void;
  /** Sends the request, or shares the pending response to an identical request for this hot key. */
  coalesce<T>(key: string, question: string, ask: () => Promise<T>): Promise<T>;
  /**
   * Hedged request: sends it to `nodeId` and, if the response is late, to another node (null: there is none). The first response
   * wins, and the other request's signal aborts.
   */
  hedge<T>(
    ask: (signal: AbortSignal) => Promise<T>,
    askAnother: () => ((signal: AbortSignal) => Promise<T>) | null,
    nodeId: string,
    statement?: string,
    options?: {
      readonly stuckMs: number;
      readonly lazySignals?: boolean;
      readonly onStuck?: ((hedgeNow: () => void) => () => void) | undefined;
    },
  ): Promise<T>;
  onEvent(listener: (change: RoutingChange) => void): void;
  /** No new queries for this node, until `resume`. */
  drain(nodeId: string): void;
  resume(nodeId: string): void;
  endpoints(): readonly { readonly nodeId: string; readonly state: string; readonly inFlight: number }[];
  /** The error that stopped it; null while it is running. */
  failure(): ClusterError | null;
  stop(): void;
  metrics(): Readonly<Record<string, number>>;
}

/** What routing needs to know about the path to a peer. */
export interface PathQuality {
  readonly peer: string;
  readonly averageMs: number | null;
  readonly score: number | null;
  readonly work?: 'working' | 'doubted' | 'failing';
}

/** The response of a node to one call, or the error that has prevented it. */
export type Received = Exclude<CallOutcome, { thrown: unknown }> | { readonly error: unknown };

/** Takes the outcomes of a request's calls. */
export interface Receiver {
  /** Called at most once for each position. It must not throw. */
  received(at: number, outcome: Received, report: ServerReport): void;
  /** Set by the sender while it can cancel single calls. */
  onCancel: ((at: number) => void) | null;
}

/** Sends calls to the database of one Raft group. If it rejects, that is the error of each call that has no outcome yet. */
export type SendQueries = (
  to: string,
  request: Omit<QueryRequest, 'group' | 'logId'>,
  options: SendOptions,
  receiver: Receiver,
) => Promise<void>;

/** One request to one node. */
export interface Exchange {
  readonly to: string;
  readonly request: QueryRequest;
  readonly options: SendOptions;
  readonly receiver: Receiver;
  readonly onResponse: ((isDefault: boolean) => void) | undefined;
}

/** The calls of a request that this node serves. */
export interface ServedCalls {
  /** By position. A ticket aborts when the sender cancels its call. */
  readonly tickets: readonly Ticket[];
  /** As in `ServerReport`. */
  waitedMs: number;
  /** The load that a `Query` handler or another node has reported. Undefined: that of this node counts. */
  load: LoadReport | null | undefined;
  /** To be called once for each position. */
  finish(at: number, outcome: CallOutcome): void;
}

/** Serves requests, whichever form they have come in. */
export interface RequestServer {
  /** Why no call of the request may run here; null: they may. */
  refusalOf(request: Pick<QueryRequest, 'group' | 'kind' | 'logId'>, peer: PeerContext): ClusterError | null;
  /** The identity within whose fair share the calls count. */
  callerOf(request: QueryRequest, peer: PeerContext): string;
  /** Whether the request is for the default database of its sender. */
  isDefault(request: QueryRequest, peer: PeerContext): boolean;
  /** It never throws. */
  serve(request: QueryRequest, peer: PeerContext, calls: ServedCalls): void;
  load(): LoadReport;
}
