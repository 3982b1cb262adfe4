/** @packageDocumentation Node leases, distributed locks and the control store. Portable: all I/O goes through ports. */
export {
  type CoordinationConfig,
  coordinationConfigSchema,
  coordinationSettings,
  type EtcdConfig,
  etcdConfigSchema,
} from './config.ts';
export { Coordination, type CoordinationOptions, formatVersion } from './coordination.ts';
export { Candidacy, type CandidacyOptions } from './controller/candidacy.ts';
export {
  type Reconciler,
  passChangesMax,
  type PassReport,
  type FailoverWork,
  type ControllerContext,
} from './controller/reconciler.ts';
export { type FailoverNews, watchFailovers } from './controller/failover-events.ts';
export { LeaseController, type LeaseControllerOptions } from './controller/lease-controller.ts';
export {
  LeaseControllerCore,
  type LeaseControllerEffect,
  type LeaseControllerInput,
} from './controller/lease-controller-core.ts';
export { type LeasesErrorCode, leasesErrors } from './errors.ts';
export { localCoordination } from './local-coordination.ts';
export { type Claim, type ClaimListener, Claims, type ClaimsOptions } from './locks/claims.ts';
export { ClaimsCore, type ClaimsEffect, type ClaimsInput } from './locks/claims-core.ts';
export type { Jobs, OnceKey, OnceOptions, OnceResult, OnceRun } from './locks/jobs.ts';
export {
  type HeldLease,
  leaseCalls,
  type LeaseHolder,
  Leases,
  type Locks,
  type NamedLeases,
} from './locks/leases.ts';
export type { LeasesOptions } from './locks/node-jobs.ts';
export type { SingletonRun } from './locks/singletons.ts';
export type { Line, Place } from './locks/lock-queues.ts';
export type { NodeLease, NodeLeaseChange, LeaseNeed } from './node-lease/node-lease.ts';
export { LeaseKeeper, type LeaseKeeperOptions } from './node-lease/lease-keeper.ts';
export {
  type Cancellable,
  type Change,
  checkCommit,
  type Commit,
  type CommitResult,
  type Condition,
  type ControlStore,
  type Entry,
  type News,
  type Put,
  recordLimits,
  type Snapshot,
} from './store/control-store.ts';
export { StandaloneLeases, type StandaloneOptions } from './standalone.ts';
export { EtcdStore } from './store/etcd-store.ts';
export {
  claimRecord,
  type FailoverRecord,
  failoverRecord,
  type FailoverStep,
  formatRecord,
  leaseId,
  type NodeLeaseRecord,
  nodeLeaseRecord,
  nodeOfLease,
  prunedRecord,
  RecordKind,
  type RecordOf,
  type RestartRecord,
  restartRecord,
  revokedRecord,
  controllerRecord,
} from './store/keys.ts';
export { LogStore, type RecordsLog } from './store/log-store.ts';
export { type Ask, MemberStore, type MemberStoreOptions } from './store/member-store.ts';
export { MemoryStore } from './store/memory-store.ts';
export type { OwnedCommit, OwnedCommitOptions, OwnedResult } from './store/own-record.ts';
export { Records, type RecordsImage, type Verdict } from './store/records.ts';
export { decodeAnswer, encodeCommand, RecordsReplica } from './store/records-replica.ts';
export { type Held, RecordsView, type RecordsViewOptions } from './store/records-view.ts';
export { coordinationCodecHash } from './store/wire.ts';
export { type LeaseTimings, leaseTimings } from './timings.ts';
export { jobCalls } from './locks/jobs.ts';
