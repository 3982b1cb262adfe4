/** @packageDocumentation The protocols in the simulator: worlds, their checkers, planted bugs, and the `sim` command. */
export { runSim } from './run-sim.ts';
export type { RunSimOptions } from './sim-plan.ts';
export { type ProcessesOptions, runSimInProcesses } from './run-sim-in-processes.ts';
export { renderScript, shrink, type Shrunk } from './shrink.ts';
export { asTyped, isWorldFile, loadModule, loadWorld, runOwnWorld } from './own-worlds.ts';
export { parseSeeds, runSeeds, type SeedRange, type SeedsReport, type Violation } from './run-seeds.ts';
export {
  type BalancerMutant,
  balancerWorld,
  balancerWorldWith,
  queuesIgnored,
} from './balancer/balancer-world.ts';
export {
  answerToTheWrongGroup,
  flushAcknowledgedToAll,
  type GroupsMutant,
  liveNodeRenews,
  plainPeerIgnored,
  staleBeyondItsBound,
} from './groups/mutants.ts';
export { clusterWorld } from './cluster/cluster-world.ts';
export { archiveWorld } from './archive/archive-world.ts';
export { engineWorld } from './engine/engine-world.ts';
export { placementWorld } from './placement/placement-world.ts';
export { showDatacenters } from './datacenters/show-datacenters.ts';
export { groupsWorld, groupsWorldWith } from './groups/groups-world.ts';
export { raftWorld, raftWorldWith } from './raft/raft-world.ts';
export {
  acknowledgedBeforeFlush,
  appliedEvicted,
  backlogKept,
  damageForgotten,
  followerReadBeforeCommit,
  followerReadWithoutMajority,
  inForceAtCommit,
  learnerCounted,
  type Mutant,
  notingFlushes,
  leaseTrustedAcrossPause,
  leftOutForEver,
  leftOutUntold,
  oldTermsCounted,
  readBackUnverified,
  readWithoutQuorum,
  registersCached,
  restUnbroken,
  secondChangeWhileOpen,
  sessionsLeftOut,
  singleMajorityInJoint,
  snapshotRemoved,
  stagedVoterDemoted,
  voteNotPersisted,
  withoutFlush,
} from './raft/mutants.ts';
export {
  foreignMemberBelieved,
  incompleteLogUnreported,
  lossTakenForTornWrite,
  lostVoteIgnored,
  olderCopyTrusted,
  wipedVoterVotes,
} from './raft/storage-mutants.ts';
export {
  epochIgnored,
  fencesForgotten,
  leaseByLocalClock,
  leaseGrantedTwice,
  leaseTrustedTooLong,
  leaseWithoutMargin,
  rosterFromView,
} from './quorum/mutants.ts';
export { type QuorumMutant, quorumWorld, quorumWorldWith } from './quorum/quorum-world.ts';
export { type ManagerMutant, managerWorld, managerWorldWith } from './manager/manager-world.ts';
export { type ModelBounds, models } from './models/index.ts';
export { collectionUntold } from './metadata/mutants.ts';
export { type MetadataMutant, metadataWorld, metadataWorldWith } from './metadata/metadata-world.ts';
export { refutationsIgnored, type SwimMutant } from './swim/mutants.ts';
export { swimWorld, swimWorldWith } from './swim/swim-world.ts';
export * as transportMutants from './transport/mutants.ts';
export { type TransportMutant } from './transport/mutants.ts';
export { transportWorld, transportWorldWith } from './transport/transport-world.ts';
export type { SeedOptions, SeedResult, WorldKind } from './world-kind.ts';
export { worldKinds } from './world-kinds.ts';
