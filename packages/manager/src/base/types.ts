/** The types of the public API. */
import type { ClusterError } from '@cluster/core';
import type { FailoverNews } from '@cluster/leases/support';
import type { routingStrategies } from './config.ts';

/** The SWIM state of a member. `Joining` applies only to this node, during `joinCluster()`. */
export type NodeState = 'Alive' | 'Suspect' | 'Dead' | 'Left' | 'Joining';

/** A cluster member, as this node sees it. */
export interface NodeInfo {
  readonly id: string;
  /** Gossip address, `host:port`. */
  readonly addr: string;
  /** Transport address, `host:port`; null if the node advertises none. */
  readonly transportAddr: string | null;
  readonly state: NodeState;
  /** SWIM incarnation number. It increases when the node changes its metadata or refutes a suspicion. */
  readonly incarnation: number;
  /** The tags of the node. They are gossiped, so anyone with a gossip key can forge them. */
  readonly metadata: Readonly<Record<string, string>>;
  /** Time of the last contact, in milliseconds since the Unix epoch; for display only. */
  readonly lastSeen: number;
  readonly datacenter: string;
  readonly rack: string;
  /** Relative weight for load balancing; default 1. */
  readonly capacity: number;
}

/** A membership change detected by SWIM. */
export interface MembershipEvent {
  /** `Updated` also reports a refuted suspicion, and `Joined` a rejoin. */
  readonly type: 'Joined' | 'Updated' | 'Suspect' | 'Dead' | 'Left' | 'Reaped';
  readonly node: NodeInfo;
  /** Milliseconds since the Unix epoch, for display. */
  readonly at: number;
}

/** The Raft role of a node. */
export type RaftRole = 'follower' | 'preCandidate' | 'candidate' | 'leader' | 'learner';

/**
 * A change of the Raft leader or of this node's role, a failure of the local Raft log (`LogFailed`), or replica
 * divergence (`CopyDiffers`).
 */
export type FailoverEvent =
  | {
      readonly type: 'LeaderChanged';
      readonly leaderId: string | null;
      readonly term: number;
      readonly at: number;
    }
  | { readonly type: 'RoleChanged'; readonly role: RaftRole; readonly term: number; readonly at: number }
  /** The local Raft log has failed, for example after a disk error. The node continues as a gateway. */
  | { readonly type: 'LogFailed'; readonly error: ClusterError; readonly at: number }
  /** The local replica and another have diverged. If a majority outvotes this one, `ReplicaCorrupt` follows. */
  | { readonly type: 'CopyDiffers'; readonly error: ClusterError; readonly at: number };

/**
 * The expiry of a node lease, and the failover that follows. Every node publishes it once sessions or transactions are
 * in use.
 */
export type NodeFailoverEvent = FailoverNews & { readonly at: number };

/** A committed Raft configuration. `epoch` is its log index. */
export interface RosterEvent {
  readonly type: 'RosterChanged';
  readonly voters: readonly string[];
  readonly learners: readonly string[];
  readonly epoch: number;
  readonly at: number;
}

export type StorageChange =
  /**
   * A member has restarted with a wiped or outdated data directory, and is suspended from voting. If `isReadmitted` is
   * true, it is readmitted automatically.
   */
  | { readonly type: 'StorageReplaced'; readonly nodeId: string; readonly isReadmitted: boolean }
  /** The member has caught up and is a voter again. */
  | { readonly type: 'StorageTakenIn'; readonly nodeId: string }
  /** A node from a different cluster was detected and is ignored. `log` is its log ID, or null if its Raft log has none. */
  | { readonly type: 'StrangerHeard'; readonly nodeId: string; readonly log: string | null };

/** The data directory of a Raft member is not the one that the cluster has on record. */
export type StorageEvent = StorageChange & { readonly at: number };

export type IntegrityChange =
  /**
   * This node's replica of a database is corrupt, or has diverged from the majority. With corrupt `data` it serves nothing and
   * installs a snapshot from a healthy replica. With a corrupt Raft `log` it fetches the lost entries from the leader.
   */
  | {
      readonly type: 'ReplicaCorrupt';
      readonly database: string;
      readonly part: 'data' | 'log';
      readonly error: ClusterError;
    }
  | { readonly type: 'ReplicaRepaired'; readonly database: string; readonly part: 'data' | 'log' };

/** A replica on this node was found corrupt, or has been repaired. */
export type IntegrityEvent = IntegrityChange & { readonly at: number };

/** A network partition starts or heals, or this node loses or regains quorum. */
export type QuorumChange =
  | {
      readonly type: 'PartitionDetected' | 'PartitionHealed' | 'QuorumLost' | 'QuorumRegained';
      readonly side: readonly string[];
      readonly missing: readonly string[];
    }
  /** This node releases everything that it owns, and rejoins under a new lease. */
  | { readonly type: 'StoodDown'; readonly reason: string }
  /** These nodes have lost ownership. Take over their work, using `epoch` as the fencing token. */
  | { readonly type: 'TakenOver'; readonly nodeIds: readonly string[]; readonly epoch: number };

/** Quorum and partitions, where `quorum` is configured. */
export type PartitionEvent = QuorumChange & { readonly at: number };

/** An in-doubt transaction, whose coordinator failed, was committed or aborted on this node. */
export interface TransactionEvent {
  readonly type: 'TransactionSettled';
  readonly transactionId: string;
  /** The database in which it was prepared. */
  readonly participant: string;
  readonly outcome: 'committed' | 'aborted';
  readonly at: number;
}

/** The connection to a peer was established or lost. */
export interface PeerEvent {
  readonly type: 'PeerUp' | 'PeerDown';
  readonly nodeId: string;
  readonly reason: string;
  readonly at: number;
}

/** The lifecycle state of this manager has changed. */
export interface LifecycleEvent {
  readonly type: 'LifecycleChanged';
  readonly state: LifecycleState;
  readonly at: number;
}

/** `leaveTimeoutMs` expired before this node had migrated all its sessions. */
export interface LeaveCutShortEvent {
  readonly type: 'LeaveCutShort';
  /** Names the lost sessions. If there are any, `leave()` also rejects with this error. */
  readonly error: ClusterError;
  readonly at: number;
}

/**
 * Another process has started with the name and certificate of this node. This manager has failed, and its process
 * should exit.
 */
export interface NameLostEvent {
  readonly type: 'NameLost';
  readonly error: ClusterError;
  readonly at: number;
}

/** A slot (a partition of the sessions) has a new owner. Every node publishes it once sessions are in use. */
export interface SessionsEvent {
  readonly type: 'SlotMoved';
  readonly slot: number;
  readonly from: string;
  readonly to: string;
  readonly epoch: number;
  readonly at: number;
}

/** A hotspot that the load balancer has detected, or an action that it has taken. */
export type RoutingChange =
  | {
      readonly type: 'HotspotDetected';
      readonly nodeId: string;
      readonly queriesPerSecond: number;
      /** The most requested keys. */
      readonly keys: readonly { readonly key: string; readonly queriesPerSecond: number }[];
    }
  | { readonly type: 'HotspotCleared'; readonly nodeId: string }
  /**
   * A mitigation for a hot key: reads are spread over more replicas, identical concurrent reads are coalesced, or
   * queries above the rate limit are rejected.
   */
  | {
      readonly type: 'HotKeyRelieved';
      readonly key: string;
      readonly by: 'spread' | 'coalescing' | 'refusal';
    }
  /** A sticky session was moved to another node, because its node is down or ejected. */
  | {
      readonly type: 'SessionMoved';
      readonly sessionId: string;
      readonly nodeId: string;
      readonly to: string;
    };

/** An event of this node's load balancer. */
export type RoutingEvent = RoutingChange & { readonly at: number };

/** A step of the restart of one node. */
export type RestartStep = 'preflight' | 'draining' | 'restarting' | 'returning' | 'soaking' | 'pausing';

/** The progress of a rolling restart. */
export interface RestartProgress {
  readonly step: RestartStep | 'halted' | 'done';
  /** The node that is being restarted. */
  readonly nodeId: string | null;
  /** Nodes that have been restarted. */
  readonly done: readonly string[];
  readonly left: readonly string[];
}

/** A rolling restart has advanced a step. Any node may be coordinating it. */
export type RestartEvent = RestartProgress & { readonly type: 'RestartProgressed'; readonly at: number };

/** A key in a node's `manager.metadata` has changed. */
export interface MetadataEvent {
  readonly type: 'MetadataChanged';
  readonly nodeId: string;
  readonly key: string;
  /** Null if the key was deleted or the node was removed. */
  readonly value: string | null;
  readonly at: number;
}

/** This subscriber fell behind and missed `dropped` events. Read the members and the leader again. */
export interface OverflowEvent {
  readonly type: 'Overflow';
  readonly dropped: number;
  readonly at: number;
}

/** All events of `events()`. */
export type ClusterEvent =
  | MembershipEvent
  | FailoverEvent
  | NodeFailoverEvent
  | RosterEvent
  | StorageEvent
  | IntegrityEvent
  | PartitionEvent
  | PeerEvent
  | SessionsEvent
  | RestartEvent
  | RoutingEvent
  | TransactionEvent
  | LifecycleEvent
  | NameLostEvent
  | LeaveCutShortEvent
  | MetadataEvent
  | OverflowEvent;

/** The lifecycle state of a manager, from `create()` to `stop()`. */
export type LifecycleState =
  | 'created'
  | 'starting'
  | 'running.alone'
  | 'running.joining'
  | 'running.member'
  | 'leaving'
  | 'left'
  | 'stopping'
  | 'stopped'
  | 'failed';

/** Message priority, highest first. `Critical` is rate-limited. */
export type Priority = 'Critical' | 'High' | 'Normal' | 'Low';

/** The load balancing strategy for reads: a value of the setting `strategy`. */
export type RoutingStrategy = (typeof routingStrategies)[number];

/** The load of a node, reported with every response. */
export interface LoadReport {
  /** Operations waiting to be executed. */
  readonly queueDepth: number;
  /** Operations being executed. */
  readonly inFlight: number;
  /** 0 … 1. */
  readonly utilization: number;
}

/** Maps keys to their replicas, for data that is partitioned or has preferred locations. */
export interface ReplicaMap {
  /** Returns undefined if the replicas are unknown. */
  replicasOf(key: string): readonly string[] | undefined;
  /** Additional nodes that can serve the key. They are used only while it is hot. */
  spareReplicasOf?(key: string): readonly string[] | undefined;
}

/** The network path to a peer, as measured by the source node. */
export interface MeasuredPath {
  readonly peer: string;
  readonly state: 'unknown' | 'up' | 'degraded' | 'down';
  readonly averageMs: number | null;
  readonly p99Ms: number | null;
  /** One-way packet loss, 0 … 1; null if unknown. */
  readonly packetLoss: number | null;
  readonly bandwidthMbps: number | null;
  /** Quality from 0 (unusable) to 1 (perfect). */
  readonly score: number | null;
  /** `failing`: the peer responds to probes, but several nodes see its requests fail. */
  readonly work: 'working' | 'doubted' | 'failing';
  /** A relay that gives a better path than the direct one; null if there is none. */
  readonly relay: string | null;
  /** Expected round-trip time saved by the relay; null without a relay, or if the direct path is down. */
  readonly relaySavesMs: number | null;
  /** Time since the last datagram received directly from the peer; null if there was none. */
  readonly heardMsAgo: number | null;
}

/** The network path to a peer, as measured by the source node. */
export interface NodePath extends MeasuredPath {
  readonly from: string;
}

/** One direction between two nodes. */
export interface Direction {
  readonly from: string;
  readonly to: string;
}

/** The quality of the network path between each pair of nodes. */
export interface PathMatrix {
  /** The live nodes, sorted by name. */
  readonly nodes: readonly string[];
  /** Sorted by source, then by peer. A large cluster monitors only the paths to replicas. */
  readonly paths: readonly NodePath[];
  /** Pairs without a direct path, each listed once. */
  readonly missing: readonly Direction[];
  /** Directions that work while the reverse direction does not. */
  readonly oneWay: readonly Direction[];
  /** Nodes that did not report their measurements. */
  readonly silent: readonly string[];
}
