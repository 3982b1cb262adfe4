/** @packageDocumentation Node leases, distributed locks and the control store. Portable: all I/O goes through ports. */
export { Coordination, type CoordinationOptions } from './coordination.ts';
export { Candidacy, type CandidacyOptions } from './controller/candidacy.ts';
export type { Reconciler, FailoverWork } from './controller/reconciler.ts';
export type { LeasesErrorCode } from './errors.ts';
export { localCoordination } from './local-coordination.ts';
export type { Jobs, OnceKey, OnceOptions, OnceResult, OnceRun } from './locks/jobs.ts';
export { type HeldLease, type LeaseHolder, Leases, type Locks, type NamedLeases } from './locks/leases.ts';
export type { SingletonRun } from './locks/singletons.ts';
export type { NodeLease, NodeLeaseChange, LeaseNeed } from './node-lease/node-lease.ts';
export { LeaseKeeper } from './node-lease/lease-keeper.ts';
export type {
  Cancellable,
  Change,
  Commit,
  CommitResult,
  ControlStore,
  News,
  Put,
  Snapshot,
} from './store/control-store.ts';
export { StandaloneLeases, type StandaloneOptions } from './standalone.ts';
export { EtcdStore, type EtcdStoreOptions } from './store/etcd-store.ts';
export { LogStore, type RecordsLog } from './store/log-store.ts';
export type { Ask } from './store/member-store.ts';
export { MemoryStore } from './store/memory-store.ts';
export type { OwnedCommit, OwnedCommitOptions } from './store/own-record.ts';
export { RecordsReplica } from './store/records-replica.ts';
export { RecordsView } from './store/records-view.ts';
export type { RestoreGuard } from './store/restore-guard.ts';
export { type LeaseTimings, leaseTimings } from './timings.ts';
