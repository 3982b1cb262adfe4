/** The open components of a node. `open-node.ts` builds them from the protocol packages; tests provide fakes. */
import type { ClusterError } from '@cluster/core';
import type { LocalLogsComponent } from '../topology/bootstrap/ports.ts';
import type { CoordinationComponent, RevocationsComponent } from '../replication/coordination/ports.ts';
import type { PathsComponent } from '../operations/health/ports.ts';
import type { MembershipComponent } from '../network/membership/ports.ts';
import type { MessengerComponent } from '../network/messaging/ports.ts';
import type { BalancerComponent } from '../data/queries/ports.ts';
import type { QuorumComponent } from '../replication/quorum/ports.ts';
import type { RaftChannel } from '../replication/application-channel-adapter.ts';
import type { BackupRequest } from '../recovery/backup/backup.ts';
import type { ShardHostComponent } from '../replication/hosting/ports.ts';
import type { LogComponent } from '../replication/ports.ts';
import type { ShardTargets } from '../replication/targets/shard-targets.ts';

export type TakeBackup = (options: BackupRequest) => AsyncIterable<Uint8Array>;
import type { Namesakes } from '../topology/removals/namesakes.ts';
import type { TombstoneFile } from '../topology/removals/tombstone-file.ts';
import type { LeftMembers } from '../topology/voters/left-members.ts';
import type { CatalogueComponent } from '../replication/catalogue/ports.ts';

/** All parts of a running manager. */
export interface Components {
  readonly membership: MembershipComponent;
  readonly messenger: MessengerComponent;
  readonly balancer: BalancerComponent;
  readonly paths: PathsComponent;
  /** Null on a gateway. */
  readonly log: LogComponent | null;
  /** Lets bootstrap gate and replace `log` and `shards`. Absent: they are fixed. */
  readonly localLogs?: LocalLogsComponent;
  /** The Raft logs of the shards, by group; none on a gateway. */
  readonly shards?: ReadonlyMap<number, LogComponent> | undefined;
  /** Opens, closes and deletes the replicas behind `shards`. Absent: they are fixed. @internal */
  readonly shardHost?: ShardHostComponent;
  /** Absent or null without counted shards. @internal */
  readonly targets?: ShardTargets | null;
  /** Null where it is not configured, and on a node without a log. */
  readonly quorum: QuorumComponent | null;
  /** Absent or null where `coordination` is false. */
  readonly coordination?: CoordinationComponent | null;
  /** Absent or null where `coordination` is false. */
  readonly revocations?: RevocationsComponent | null;
  /** Absent: this node announces no storage ID, and keeps tombstones in memory only. */
  readonly tombstones?: TombstoneFile;
  /** Absent or null: a leave is forgotten with the member. @internal */
  readonly leftMembers?: LeftMembers | null;
  /** Absent or null: handshakes carry no storage IDs. @internal */
  readonly namesakes?: Namesakes | null;
  /** The datacenter of a node, by gossip. `''`: not known. */
  readonly datacenterOf?: (nodeId: string) => string;
  /** Why a node is refused for its release; null if it is not. */
  readonly releaseProblemOf?: (nodeId: string) => string | null;
  /** The channel of a Raft group that the application runs itself. */
  raftChannel?(groupId: number): RaftChannel;
  /** Absent: the cluster has no shards. @internal */
  readonly catalogue?: CatalogueComponent;
  /** Why a Raft group cannot be founded, or cannot run on this node; null if nothing prevents that. */
  foundingProblem?(): string | null;
  /** Sets the source of the backups that `cluster backup` requests. */
  serveBackups?(take: TakeBackup): void;
  /** Called when all message handlers are registered. */
  markStarted?(): void;
  /** Called when `stop()` begins to wait for the application's handlers. `hasReplica`: of any Raft group. @internal */
  markDraining?(hasReplica: boolean): void;
  /** Releases further resources, such as the data directory, after all other components have closed. */
  release?(): Promise<void>;
}

/** Called when a component has failed permanently, e.g. because its core threw. */
export type OnComponentFailed = (error: ClusterError) => void;
