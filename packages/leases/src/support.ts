/** @packageDocumentation What the other @cluster packages use. It is not public API, and may change in any release. */
export { coordinationConfigSchema, coordinationSettings, type EtcdConfig } from './config.ts';
export { type FailoverNews, watchFailovers } from './controller/failover-events.ts';
export { type ControllerContext, passChangesMax, type PassReport } from './controller/reconciler.ts';
export { leasesErrors } from './errors.ts';
export { jobCalls } from './locks/jobs.ts';
export { leaseCalls } from './locks/leases.ts';
export { type Entry, recordLimits } from './store/control-store.ts';
export {
  controllerRecord,
  failoverRecord,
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
} from './store/keys.ts';
export { MemberStore } from './store/member-store.ts';
export { encodeCommand } from './store/records-replica.ts';
export type { Held } from './store/records-view.ts';
export { Records } from './store/records.ts';
export { coordinationCodecHash } from './store/wire.ts';
