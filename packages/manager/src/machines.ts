export {
  failoverMachine,
  /** @deprecated Import `nodeLeaseMachine` from `@cluster/leases/machines`. */
  nodeLeaseMachine as lifeMachine,
  /** @deprecated Import `electionMachine` from `@cluster/leases/machines`. */
  electionMachine as officeMachine,
  suspicionMachine,
} from '@cluster/leases/machines';
export { leavePermitsMachine } from './leave/leave-permits.machine.ts';
export { drainMachine } from './reconfiguration/drain/drain.machine.ts';
export { leaveMachine } from './leave/leave.machine.ts';
export { commandVersionMachine } from './replication/command-version.machine.ts';
export { comparisonMachine } from './divergence/comparison.machine.ts';
export { deletionMachine } from './placement/deletion/deletion.machine.ts';
export { divergenceMachine } from './divergence/divergence.machine.ts';
export { catalogueMachine } from './replication/catalogue/catalogue.machine.ts';
export { foundingMachine } from './replication/founding/founding.machine.ts';
export { leaderBalanceMachine } from './leadership/leader-balance/leader-balance.machine.ts';
export { leaderGateMachine } from './replication/lineage/leader-gate.machine.ts';
export { lineageMachine } from './replication/lineage/lineage.machine.ts';
export { moveMachine } from './replication/targets/move.machine.ts';
export { plannerMachine } from './placement/planner/planner.machine.ts';
export { replicaProgressMachine } from './replication/progress/progress.machine.ts';
export { bootstrapMachine } from './bootstrap/bootstrap.machine.ts';
export { tombstonesMachine } from './removals/tombstones.machine.ts';
export { autopilotMachine } from './voters/autopilot.machine.ts';
export { generationMachine } from './shard-recovery/generation.machine.ts';
export { shardRecoveryMachine } from './shard-recovery/shard-recovery.machine.ts';
export { lifecycleMachine } from './lifecycle/lifecycle.machine.ts';
export { rollingRestartMachine } from './restart/rolling-restart.machine.ts';
export { slotMachine } from '@cluster/sessions/machines';
export { participationMachine, transactionMachine } from '@cluster/transactions/machines';
