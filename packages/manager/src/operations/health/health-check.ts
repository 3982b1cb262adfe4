/** Derives the readiness of a node from the state of its components. */
import type { ClusterError } from '@cluster/core';
import type { LifecycleState } from '../../base/types.ts';
import * as bootstrap from './checks/bootstrap.ts';
import type { HealthCheck } from './checks/check.ts';
import * as peers from './checks/peers.ts';
import * as host from './checks/process.ts';
import * as quorum from './checks/quorum.ts';
import * as raft from './checks/raft.ts';
import * as storage from './checks/storage.ts';

/** The result of `healthCheck()`. */
export interface HealthReport {
  /** `degraded`: the node is ready, but a check fails. `unhealthy`: it is not ready. */
  readonly status: 'healthy' | 'degraded' | 'unhealthy';
  /** Whether this node can serve now, for readiness probes and rollouts. True unless `status` is `unhealthy`. */
  readonly ready: boolean;
  /** The reasons why it is not ready. Empty if it is. */
  readonly reasons: readonly string[];
  readonly nodeId: string;
  readonly checks: readonly HealthCheck[];
}

export interface LifecycleInput {
  readonly nodeId: string;
  readonly lifecycle: LifecycleState;
  /** What a node that was asked to leave is waiting for; null otherwise. */
  readonly leavingAfter: string | null;
  /** The reasons that the application has given to `holdReadiness()`. */
  readonly holds: readonly string[];
  /** Why the manager has failed; null otherwise. */
  readonly failure: ClusterError | null;
}

type Checks = typeof bootstrap & typeof host & typeof peers & typeof quorum & typeof raft & typeof storage;

/** The inputs of all checks together. No field is optional, so an input that is not wired does not compile. */
export type HealthInput = Checks[keyof Checks] extends (input: infer Input) => unknown ? Input : never;

/** In the order of the report. A check that is missing here does not compile. */
const table: readonly ((input: HealthInput) => HealthCheck[])[] = Object.values({
  componentChecks: host.componentChecks,
  roleChecks: bootstrap.roleChecks,
  replicaChecks: raft.replicaChecks,
  admissionChecks: raft.admissionChecks,
  logIdChecks: raft.logIdChecks,
  followerChecks: raft.followerChecks,
  voteChecks: raft.voteChecks,
  placedShardChecks: raft.placedShardChecks,
  diskChecks: storage.diskChecks,
  snapshotChecks: storage.snapshotChecks,
  splitBrainChecks: bootstrap.splitBrainChecks,
  foreignLogChecks: bootstrap.foreignLogChecks,
  replicaCountChecks: bootstrap.replicaCountChecks,
  quorumChecks: quorum.quorumChecks,
  isolationChecks: quorum.isolationChecks,
  failedGroupChecks: raft.failedGroupChecks,
  integrityChecks: storage.integrityChecks,
  forkChecks: storage.forkChecks,
  backupChecks: storage.backupChecks,
  sessionChecks: host.sessionChecks,
  eventLoopChecks: host.eventLoopChecks,
  participantChecks: host.participantChecks,
  controlStoreChecks: bootstrap.controlStoreChecks,
  databaseChecks: host.databaseChecks,
  partitionChecks: quorum.partitionChecks,
  peerChecks: peers.peerChecks,
} satisfies Checks);

/** @param input null unless the components are open. */
export function assessHealth(state: LifecycleInput, input: HealthInput | null): HealthReport {
  const { nodeId, lifecycle, leavingAfter, failure, holds } = state;
  const isRunning = input !== null && lifecycle.startsWith('running');
  const cause = failure?.line ?? (leavingAfter === null ? [] : `preparing to leave: ${leavingAfter}`);
  const checks: HealthCheck[] = [
    {
      name: 'lifecycle',
      ok: isRunning && leavingAfter === null && holds.length === 0,
      detail: [lifecycle, cause, holds].flat().join(': '),
      isRequired: true,
    },
  ];
  if (isRunning) for (const check of table) checks.push(...check(input));
  const failing = checks.filter(({ ok }) => !ok);
  const reasons = failing
    .filter(({ isRequired }) => isRequired)
    .map(({ name, detail }) => `${name}: ${detail}`);
  const ready = reasons.length === 0;
  const status = ready ? (failing.length === 0 ? 'healthy' : 'degraded') : 'unhealthy';
  return { status, ready, reasons, nodeId, checks };
}
