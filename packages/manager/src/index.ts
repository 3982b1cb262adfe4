/**
 * @packageDocumentation The portable API of the manager, which also runs in a browser. `@cluster/manager/node` binds it
 * to Node.
 */
export { type BrokenConstraint, brokenConstraint, type CallOptions } from '@cluster/core';
export type {
  FencingToken,
  HeldLease,
  Jobs,
  LeaseHolder,
  Locks,
  NamedLeases,
  OnceKey,
  OnceOptions,
  OnceResult,
  OnceRun,
  SingletonRun,
} from '@cluster/leases';
export type {
  ListenOptions,
  OpenSession,
  SessionCall,
  SessionEvent,
  SessionHandler,
  SessionInfo,
  SessionManager,
  Sessions,
} from '@cluster/sessions';
export {
  type AppliedEntry,
  applyTransactionEntry,
  type AsObjects,
  type AsyncParticipant,
  type Database,
  type DatabaseChannel,
  type DatabaseHost,
  type DatabaseRules,
  type ReplicaChecksums,
  type DatabaseTransactions,
  type Holder,
  type HoldingStore,
  participant,
  type Participant,
  type QueryResult,
  type QueryRows,
  type RowObjects,
  type SessionChange,
  type SessionMark,
  type SessionRecord,
  type SqlParams,
  type SqlValue,
  type StateImages,
  type StateMachine,
  type Statement,
  type StatementOptions,
  type StatementResult,
  type Transaction,
  type TransactionEntry,
  type TransactionManager,
  type TransactionOutcome,
  transactionRefused,
  type Transactions,
  type Vote,
  type WriteSharing,
} from '@cluster/transactions';
export type { ChangeOptions } from './changes/change-feed.ts';
export type { ClientQueryOptions } from './client/client.ts';
export { ClusterError, type ClusterErrorCode } from './cluster-error.ts';
export type { QuorumView } from './quorum/ports.ts';
export type { Route } from './queries/ports.ts';
export type { ShardInput } from './replication/databases.ts';
export { type ManagerConfig, managerConfigSchema, parseManagerConfig } from './config.ts';
export { managerError, type ManagerErrorCode, type ManagerErrorDetails, managerErrors } from './errors.ts';
export { eventText } from './events/event-text.ts';
export type { ManagerConfigInput } from './generated/options.ts';
export type { HealthSummary } from './health/all-metrics.ts';
export type { ClusterStatus, NodeStatus } from './health/cluster-status.ts';
export type { DatacenterSurvival, Survival } from './health/survival.ts';
export type { HealthCheck, HealthCheckName } from './health/checks/check.ts';
export type { HealthReport } from './health/health-check.ts';
export type { AllMetrics, MetricValues } from './base/metrics.ts';
export { ClusterMetadata } from './membership/cluster-metadata.ts';
export type { SlowResource } from './base/latency-watch.ts';
export type { NodeActivity, NodeHealth } from './messaging/health-schemas.ts';
export type { Leadership, LeadershipStatus } from './replication/leadership.ts';
export type {
  BroadcastOutcome,
  BroadcastResult,
  MessageHandler,
  SendMessageOptions,
} from './messaging/dispatcher.ts';
export {
  clientKinds,
  type ClusterMessage,
  type ClusterMessageInput,
  clusterMessageSchema,
  type MessageKind,
  messageKinds,
  type MessageOf,
  messageSchemas,
  type QueryEnvelope,
} from './messaging/messages.ts';
export type {
  Consistency,
  ProposeOptions,
  ProposeResult,
  QueryOptions,
  ReadOptions,
  RouteOptions,
} from './queries/options.ts';
export type { RowsOptions } from './queries/reads/row-streams.ts';
export type { RollingRestartOptions } from './restart/service.ts';
export type {
  ClusterEvent,
  Direction,
  FailoverEvent,
  LeaveCutShortEvent,
  LifecycleEvent,
  LifecycleState,
  LoadReport,
  MeasuredPath,
  MembershipEvent,
  MetadataEvent,
  NameLostEvent,
  NodeFailoverEvent,
  NodeInfo,
  NodePath,
  NodeState,
  OverflowEvent,
  PartitionEvent,
  PathMatrix,
  PeerEvent,
  Priority,
  QuorumChange,
  RaftRole,
  ReplicaMap,
  RestartEvent,
  RestartProgress,
  RosterEvent,
  RoutingChange,
  RoutingEvent,
  RoutingStrategy,
  SessionsEvent,
  StorageEvent,
  IntegrityEvent,
} from './types.ts';
export * from './legacy/deprecated.ts';
