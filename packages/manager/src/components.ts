/**
 * The parts of the manager, as ports of a few methods each. `src/adapters` implements them with the sibling packages, which the manager
 * itself does not know.
 */
import type { Address, CallOptions, ClusterError, Done } from '@cluster/core';
import type { Coordination } from '@cluster/leases';
import type { AppliedEntry, SessionMark } from '@cluster/transactions';
import type { Deadline } from './deadline.ts';
import type {
  LoadReport,
  MeasuredPath,
  MembershipEvent,
  NodeState,
  Priority,
  QuorumChange,
  RaftRole,
  RoutingChange,
  RoutingStrategy,
  StorageChange,
} from './types.ts';

/** A member as the membership knows it. */
export interface MemberView {
  readonly id: string;
  readonly address: Address;
  readonly state: Exclude<NodeState, 'Joining'>;
  readonly incarnation: number;
  readonly tags: Readonly<Record<string, string>>;
  /** Milliseconds since it was last heard of. */
  readonly silentMs: number;
}

/** An event of a member. */
export interface MembershipChange {
  readonly type: MembershipEvent['type'] | 'Overflow';
  readonly member: MemberView | null;
}

export interface MetadataView {
  readonly nodeId: string;
  readonly key: string;
  /** Null: deleted, or the node was forgotten. */
  readonly value: string | null;
}

/** A key-value map of every node, each written by its owner and held by all. */
export interface MetadataComponent {
  set(key: string, value: string): void;
  /** False when the key was not there. */
  delete(key: string): boolean;
  get(key: string, nodeId: string): string | undefined;
  entries(nodeId: string): ReadonlyMap<string, string>;
  onChange(listener: (change: MetadataView) => void): void;
}

export interface PingTrain {
  readonly sent: number;
  /** The round trip of each answer. */
  readonly roundTripsMs: readonly number[];
}

/** The membership, as the manager uses it. */
export interface MembershipComponent {
  readonly metadata: MetadataComponent;
  readonly address: Address;
  self(): MemberView;
  /** All known members, this node included. */
  members(): readonly MemberView[];
  /** Resolves to the number of seeds that answered; rejects when none did. */
  join(seeds: readonly string[], signal: AbortSignal): Promise<number>;
  /** The member has proved by its certificate that it gossips at this address, which replaces the known one at once. */
  vouch?(nodeId: string, address: Address): void;
  /** The member may be down: it is probed next. */
  probeNext?(nodeId: string): void;
  /** Forgets a member that is dead or has left, because it will not come back. */
  forget?(nodeId: string): void;
  /** Replaces one tag of this node, and tells the others. */
  setTag?(name: string, value: string): void;
  /** Calls the listener when other nodes know this node at another address. */
  onKnownElsewhere?(listener: () => void): void;
  onEvent(listener: (change: MembershipChange) => void): void;
  /** Sends several datagrams, which the member answers one by one. */
  ping?(nodeId: string, options: { readonly count: number; readonly timeoutMs: number }): Promise<PingTrain>;
  /** Time since the last datagram that came directly from the member; null: none has come. */
  heardMsAgo?(nodeId: string): number | null;
  leave(): Promise<void>;
  stop(): Promise<void>;
  metrics(): Readonly<Record<string, number>>;
}

/** The sender of a message. */
export interface PeerContext {
  readonly from: string;
  readonly role: 'node' | 'client';
  readonly signal: AbortSignal;
  /** The span of the caller, as W3C names it. */
  readonly traceparent?: string | undefined;
}

/** Answers the bytes of a message. */
export type ByteHandler = (bytes: Uint8Array, context: PeerContext) => Promise<Uint8Array | undefined>;

/** As `ByteHandler`, but it may answer at once. */
export type ByteResponder = (
  ...message: Parameters<ByteHandler>
) => ReturnType<ByteHandler> | Uint8Array | undefined;

/** Options for sending bytes. */
export interface SendOptions {
  readonly priority?: Priority | undefined;
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Rejects with `MANAGER_PEER_LOST` as soon as the connection is lost, instead of waiting for the session to be resumed. */
  readonly failFast?: boolean;
  readonly traceparent?: string | undefined;
}

/** `request` and `handle` with callbacks, which are faster. All bytes are lent: whoever gets them may read them only until the call returns. */
export interface DirectMessenger {
  request(to: string, typeId: number, bytes: Uint8Array, options: SendOptions, done: Done<Uint8Array>): void;
  /** Only nodes may send this type. The handler throws, or calls `answer` once. */
  handle(
    typeId: number,
    handler: (bytes: Uint8Array, context: PeerContext, answer: Done<Uint8Array | undefined>) => void,
  ): void;
  /** What the sender is told of what a handler has thrown. */
  errorOf(thrown: unknown): ClusterError;
}

/** The transport, as the manager uses it. */
export interface MessengerComponent {
  readonly address: Address;
  /** Deadline of a call that names none. */
  readonly requestTimeoutMs: number;
  /** @param options `lent`: the handler reads its bytes only until it returns its promise, so they need not be copied for it. */
  handle(
    typeId: number,
    roles: readonly ('node' | 'client')[],
    handler: ByteResponder,
    options?: { readonly lent: boolean },
  ): void;
  /** The remote handler's answer. */
  request(to: string, typeId: number, bytes: Uint8Array, options: SendOptions): Promise<Uint8Array>;
  /** Absent: only the methods with promises are used. */
  readonly direct?: DirectMessenger | undefined;
  /** Resolves when the bytes have arrived, handled or not. */
  deliver(to: string, typeId: number, bytes: Uint8Array, options: SendOptions): Promise<void>;
  ping(to: string, options: SendOptions): Promise<number>;
  /** Also true after the connection was closed because it was idle: the next message opens another. */
  isConnected(peer: string): boolean;
  onPeer(
    listener: (change: { readonly up: boolean; readonly peer: string; readonly reason: string }) => void,
  ): void;
  close(): Promise<void>;
  metrics(): Readonly<Record<string, number>>;
}

/** A replicated log as this node sees it. */
export interface LogStatus {
  readonly role: RaftRole;
  readonly term: number;
  readonly leaderId: string | null;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly lastIndex: number;
  /** Members in effect here, agreed on or not. */
  readonly voters: readonly string[];
  readonly learners: readonly string[];
  /** Index of the log entry with these members. They are agreed on once that is committed. 0 = they come from the configuration. */
  readonly membersIndex: number;
  /** The role of this node among the members, as far as it knows. */
  readonly standing: 'voter' | 'learner' | 'none';
  /** Name of the log; null until its first leader has given it one. */
  readonly log?: string | null;
  /** This node leads, but no majority has answered it for an election timeout: the others may have another leader by now. */
  readonly isCutOff?: boolean;
  /** `waiting`: the others know this node by a storage that it has lost, and have yet to admit it again. */
  readonly admission?: 'member' | 'waiting';
  /** Members that have another log, and are ignored. Its name is null for an older release, whose logs have no names. */
  readonly strangers?: readonly { readonly nodeId: string; readonly log: string | null }[];
  /** At the leader: members that returned with another storage, and have no vote yet. */
  readonly returning?: readonly string[];
  /** At the leader: the progress of each other member. */
  readonly followers?: readonly {
    readonly nodeId: string;
    readonly matchIndex: number;
    readonly heardMsAgo: number | null;
  }[];
}

export type LogPosition = Pick<LogStatus, 'appliedIndex' | 'commitIndex' | 'standing' | 'voters'>;

/** An event of a replicated log. */
export type LogChange =
  | { readonly type: 'LeaderChanged'; readonly leaderId: string | null; readonly term: number }
  | { readonly type: 'RoleChanged'; readonly role: RaftRole; readonly term: number }
  | { readonly type: 'Failed'; readonly error: ClusterError }
  /** These members are agreed on, at `index` of the log. */
  | {
      readonly type: 'MembersChanged';
      readonly voters: readonly string[];
      readonly learners: readonly string[];
      readonly index: number;
    }
  /** The other members say that they have agreed on a configuration without this node. */
  | { readonly type: 'LeftOut'; readonly index: number }
  | StorageChange
  | { readonly type: 'SnapshotTaken' | 'SnapshotInstalled'; readonly index: number; readonly bytes: number }
  | { readonly type: 'SnapshotFailed'; readonly reason: string }
  | { readonly type: 'Overflow' };

/** A command that is in the log, and its result. */
export interface Committed {
  readonly index: number;
  readonly term: number;
  readonly result: Uint8Array;
}

/** The new role of a node in the log. */
export interface MemberChange {
  readonly nodeId: string;
  /** `staged`: a learner that becomes a voter once it has caught up. */
  readonly becomes: 'staged' | 'learner' | 'removed';
}

/** A change of the members of a certain roster. */
export interface RosterChange extends MemberChange {
  /** The roster that is to be changed, by its index in the log; null: the current one. */
  readonly epoch: number | null;
}

/** How long a change of the roster may take. */
export interface RosterCall {
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
}

/** A replicated log, as the manager uses it. */
export interface LogComponent {
  propose(
    command: Uint8Array,
    options: {
      readonly session?: SessionMark;
      readonly timeoutMs: number;
      readonly signal?: AbortSignal | undefined;
    },
  ): Promise<Committed>;
  /** `propose` with a callback, which is faster. */
  submit?(
    command: Uint8Array,
    options: { readonly session: SessionMark; readonly timeoutMs: number },
    done: Done<Committed>,
  ): void;
  openSession(options: {
    readonly owner: string;
    readonly signal?: AbortSignal | undefined;
    readonly timeoutMs?: number;
  }): Promise<number>;
  /** The owner of a session. Undefined when its opening is not applied here yet or, once index `clientId` is applied, when it is closed. */
  sessionOwner(clientId: number): string | undefined;
  /** Resolves to an index once it is applied here. Everything that was acknowledged before the call is included. */
  barrier(options: {
    /** `lease`: does not ask the other nodes where this node leads and has a lease. */
    readonly consistency?: 'linearizable' | 'lease';
    readonly timeoutMs: number;
    readonly signal?: AbortSignal | undefined;
  }): Promise<number>;
  status(): LogStatus;
  /** The cheap part of the status, which every read needs. */
  position?(): LogPosition;
  /** Says that somebody waits for `appliedIndex` to rise. */
  applyAtOnce?(): void;
  /** Tells when `appliedIndex` has risen, and when the log stops. @returns a function that removes the listener; null: it cannot tell now. */
  onProgress?(listener: () => void): (() => void) | null;
  /** Keeps the log from resting, so that a change of its leader is known as early as possible. */
  stayAwake?(): void;
  /** How much later this node may notice that it is cut off, because the log rests. */
  restMs?(): number;
  /**
   * The commands that were applied from this index on, as many as are available and fit into an answer. `nextIndex`: where to continue.
   * @throws ClusterError `RAFT_CHANGES_GONE` when the log begins later.
   */
  applied?(fromIndex: number): { readonly commands: readonly AppliedEntry[]; readonly nextIndex: number };
  /**
   * A consistent copy of the state that was applied here at the time of the call, and of the log's sessions.
   * @param options `folder`: where the log lies in the node's data folder.
   */
  backup?(options: {
    readonly folder: string;
    readonly signal?: AbortSignal | undefined;
  }): Promise<AsyncIterable<Uint8Array>>;
  /** Works only where this node leads. Resolves when the change is agreed on. One change at a time. */
  changeMembers(
    changes: readonly MemberChange[],
    options: { readonly timeoutMs: number; readonly signal?: AbortSignal | undefined },
  ): Promise<void>;
  /** Works only where this node leads. Resolves when the other voter leads. */
  transferLeadership?(
    to: string,
    options: { readonly timeoutMs: number; readonly signal?: AbortSignal | undefined },
  ): Promise<void>;
  onEvent(listener: (change: LogChange) => void): void;
  stop(): Promise<void>;
}

/** The logs of a node for which nobody has named voters. */
export interface OwnLogComponent {
  /** Whether something was written into one of them, or may have been. That never changes back. */
  readonly hasContent: boolean;
  /** Whether this node has given up logs of its own before, perhaps in an earlier process. */
  readonly hasJoined: boolean;
  /** Gives up the empty logs, and waits to be added to those of others; or begins logs of its own. */
  restart(as: 'waiting' | 'alone'): Promise<void>;
  /** From now on, the first write waits until this says that it may go. */
  guard(mayWrite: () => boolean): void;
  /** The answer may have changed. */
  decided(): void;
}

/** How a node sees a partition, and whether it may act for the cluster. */
export interface QuorumView {
  /** Whether it is so at this moment. It ends by the clock alone: ask again before every act. */
  readonly holdsQuorum: boolean;
  /** Give it with every act for the cluster: a node that has seen a higher one refuses. */
  readonly epoch: number;
  /** `joining`, `rostered.whole`, `rostered.suspected.settling`, `rostered.upheld`, `downed`, … */
  readonly partition: string;
  readonly roster: { readonly epoch: number; readonly members: readonly string[] };
  /** Members of the roster that are not on this node's side. */
  readonly missing: readonly string[];
  /** Which operations on data are allowed here and now in this mode. */
  permits(
    mode: 'strict' | 'read-only-stale' | 'available',
    operation: 'read' | 'write',
    staleMaxMs?: number,
  ):
    | { readonly allowed: true; readonly stale: boolean; readonly merges: boolean }
    | { readonly allowed: false; readonly reason: 'no_quorum' | 'too_stale' };
}

/** The coordination of this node: the records, its lease, and the lease controller where this node is that. */
export interface CoordinationComponent {
  readonly coordination: Coordination;
  /** Why the records cannot be reached where they are in etcd; null: they can. */
  problem?(): string | null;
  /** This node's replica of the records; null where it has none, and with etcd. */
  log?(): LogComponent | null;
  /** The state of that log, also where this node is no member: null while it opens, undefined where there is none. */
  logStatus?(): LogStatus | null | undefined;
  /** Gives up the log of the records, because this node gives up that of its data. From now on it asks other nodes for the records. */
  leaveGroup(): Promise<void>;
  /** Takes part in the log of the records again, as in the log of the data that was opened anew. */
  enterGroup(): void;
  stop(): Promise<void>;
}

/** Changes the members of a log, whichever node leads it. */
export interface RosterComponent {
  add(nodeId: string, voter: boolean, deadline: Deadline): Promise<void>;
  remove(nodeId: string, deadline: Deadline): Promise<void>;
  /** Makes a change for another node, if this one leads. */
  serve(change: RosterChange, call: RosterCall): Promise<void>;
}

/** The decision which nodes may act for the cluster, as the manager uses it. */
export interface QuorumComponent {
  readonly view: QuorumView;
  /** Changes the roster, which consists of the voters of the coordinator's log. */
  readonly roster: RosterComponent;
  onEvent(listener: (change: QuorumChange) => void): void;
  stop(): Promise<void>;
}

/** The node that was chosen for a query. */
export interface Route extends Disposable {
  readonly nodeId: string;
  /** `ok` is null for a query that was given up. */
  done(outcome: {
    readonly ok: boolean | null;
    readonly latencyMs?: number;
    readonly load?: LoadReport;
  }): void;
}

/** A node that may get queries. */
export interface Endpoint {
  readonly nodeId: string;
  readonly weight: number;
  readonly datacenter: string;
  readonly rack: string;
}

/** The queries that a node gets from all nodes. */
export interface Demand {
  readonly queriesPerSecond: number;
  /** The busiest keys. */
  readonly keys: readonly { readonly key: string; readonly queriesPerSecond: number }[];
}

/** The query that a node is chosen for. */
export interface PickRequest {
  readonly key?: string;
  /** Nodes that do not hold the data of the key can answer too, but less well. */
  readonly prefersReplicas?: boolean;
  readonly readOnly?: boolean;
  readonly candidates?: readonly string[];
  /** Preferred nodes. Others are chosen when these have far more to do. */
  readonly preferred?: readonly string[];
  readonly exclude?: readonly string[];
  /** Queries of one session go to one node. */
  readonly sessionId?: string;
  /** The text, for whose cost at each node the balancer may choose. */
  readonly statement?: string;
}

/** The balancer, as the manager uses it. */
export interface BalancerComponent {
  /** Whether the queries of a session go to its node even while that does not answer. */
  readonly isStrict?: boolean;
  setEndpoints(endpoints: readonly Endpoint[]): void;
  readonly strategy?: RoutingStrategy;
  setStrategy(name: RoutingStrategy): void;
  /** Takes a load that a node has reported without a query. */
  report?(nodeId: string, load: LoadReport): void;
  pick(request: PickRequest): Route | null;
  /** What `pick` would choose now, and why, in one line. */
  explain?(request: PickRequest): string | null;
  isHotKey?(key: string): boolean;
  /** Counts a query that this node has answered, from whichever router. */
  countServed?(key: string | undefined): void;
  /** The queries that this node answers. */
  demand?(): Demand;
  reportDemand?(nodeId: string, demand: Demand): void;
  /** Asks the question, or shares the pending answer to an equal question about this hot key. */
  coalesce?<T>(key: string, question: string, ask: () => Promise<T>): Promise<T>;
  /**
   * Asks the node `nodeId` and, when its answer is late, another one (null: there is none). The first answer counts, and the signal of the other
   * request aborts.
   */
  hedge?<T>(
    ask: (signal: AbortSignal) => Promise<T>,
    askAnother: () => ((signal: AbortSignal) => Promise<T>) | null,
    nodeId: string,
    statement?: string,
  ): Promise<T>;
  onEvent?(listener: (change: RoutingChange) => void): void;
  /** No new queries for this node, until `resume`. */
  drain?(nodeId: string): void;
  resume?(nodeId: string): void;
  endpoints(): readonly { readonly nodeId: string; readonly state: string; readonly inFlight: number }[];
  /** Why it has stopped by itself; null while it works. */
  failure?(): ClusterError | null;
  stop(): void;
  metrics(): Readonly<Record<string, number>>;
}

/** A measured path from this node. */
export interface PathView {
  readonly peer: string;
  readonly state: 'unknown' | 'up' | 'degraded' | 'down';
  readonly samples: number;
  /** Null while nothing was measured. */
  readonly averageMs: number | null;
  readonly p99Ms: number | null;
  readonly lossRatio: number | null;
  readonly score: number | null;
  /** Datagrams lost in one direction, 0 … 1; null where it cannot be known. */
  readonly packetLoss?: number | null;
  /** What the peer acknowledged in the last 10 s. */
  readonly bandwidthMbps?: number | null;
  /** `failing`: several nodes see the peer fail its work, though it answers. */
  readonly work?: 'working' | 'doubted' | 'failing';
  /** The relay that reaches the peer better than the direct path; null: there is none. */
  readonly relay?: string | null;
}

/** The measurement of paths, as the manager uses it. */
export interface PathsComponent {
  watch(peer: string): void;
  unwatch(peer: string): void;
  paths(): readonly PathView[];
  /** Notes that a call to a peer begins. The returned function takes whether the peer did its work, or null when the caller gave up. */
  readonly beginCall?: ((peer: string) => (ok: boolean | null) => void) | undefined;
  /** The measurements of another node. */
  ask?(nodeId: string, options: CallOptions): Promise<readonly MeasuredPath[]>;
  /** The measurements of this node. */
  measured?(): readonly MeasuredPath[];
  /** Measures the capacity of the path by filling it for a moment. @returns Mbit/s. */
  measureBandwidth?(nodeId: string): Promise<number>;
  /** Why it has stopped by itself; null while it works. */
  failure?(): ClusterError | null;
  stop(): void;
  metrics(): Readonly<Record<string, number>>;
}

/** The certificates that the cluster refuses. */
export interface RevocationsComponent {
  names(): readonly string[];
  change(name: string, isRevoked: boolean, deadline: Deadline): Promise<void>;
}

/** All parts of a running manager. */
export interface Components {
  readonly membership: MembershipComponent;
  readonly messenger: MessengerComponent;
  readonly balancer: BalancerComponent;
  readonly paths: PathsComponent;
  /** Null on a node that does not vote. */
  readonly log: LogComponent | null;
  /** The same log and those of `shards`, where nobody has named voters. */
  readonly ownLogs?: OwnLogComponent | null;
  /** Logs of further databases, by their group; none on a node that does not vote. */
  readonly shards?: ReadonlyMap<number, LogComponent> | undefined;
  /** Null where it is not configured, and on a node without a log. */
  readonly quorum: QuorumComponent | null;
  /** Absent or null where `coordination` is false. */
  readonly coordination?: CoordinationComponent | null;
  /** Absent or null where `coordination` is false. */
  readonly revocations?: RevocationsComponent | null;
  /** The datacenter of a node, by gossip. `''`: not known. */
  readonly datacenterOf?: (nodeId: string) => string;
  /** Releases further resources, e.g. the data folder, after all other parts have closed. */
  release?(): Promise<void>;
}

/** Called when a component has failed for good, e.g. because its core threw. */
export type OnComponentFailed = (error: ClusterError) => void;
