/** Every world that `sim` runs when none is named. */
import { balancerWorld } from './balancer/balancer-world.ts';
import { failoverWorld } from './balancer/failover-world.ts';
import { groupsWorld } from './groups/groups-world.ts';
import { autopilotWorld } from './manager/autopilot-world.ts';
import { bootstrapWorld } from './manager/bootstrap-world.ts';
import { comparisonWorld } from './manager/comparison-world.ts';
import { divergenceWorld } from './manager/divergence-world.ts';
import { catalogueWorld } from './manager/catalogue-world.ts';
import { leaderBalanceWorld } from './manager/leader-balance-world.ts';
import { managerWorld } from './manager/manager-world.ts';
import { writeQueueWorld } from './manager/write-queue-world.ts';
import { metadataWorld } from './metadata/metadata-world.ts';
import { movesWorld } from './moves/moves-world.ts';
import { quorumWorld } from './quorum/quorum-world.ts';
import { splitWorld } from './quorum/split-world.ts';
import { raftWorld } from './raft/raft-world.ts';
import { repairWorld } from './repair/repair-world.ts';
import { restoreWorld } from './restore/restore-world.ts';
import { joinWorld } from './swim/join-world.ts';
import { swimWorld } from './swim/swim-world.ts';
import { transportWorld } from './transport/transport-world.ts';
import type { WorldKind } from './world-kind.ts';

/** Each world with the machines that it tests, as `pnpm mutate` names them: a whole package, or `package/id`. */
export const worldMachines: ReadonlyMap<WorldKind, readonly string[]> = new Map([
  [raftWorld, ['raft']],
  [groupsWorld, ['raft']],
  [movesWorld, ['raft']],
  [repairWorld, ['raft']],
  [restoreWorld, ['raft']],
  [swimWorld, ['swim']],
  [joinWorld, ['swim/swim.agent']],
  [metadataWorld, ['swim/swim.metadata']],
  [quorumWorld, ['swim/swim.partition']],
  [splitWorld, ['swim/swim.partition']],
  [transportWorld, ['transport']],
  [managerWorld, ['leases', 'sessions', 'transactions']],
  [bootstrapWorld, ['manager/manager.bootstrap']],
  [autopilotWorld, ['manager/manager.autopilot']],
  [divergenceWorld, ['manager/manager.divergence']],
  [comparisonWorld, ['manager/manager.comparison', 'manager/manager.divergence']],
  [leaderBalanceWorld, ['manager/manager.leaderBalance']],
  [catalogueWorld, ['manager/manager.catalogue']],
  [writeQueueWorld, ['transactions/transactions.interactive', 'transactions/transactions.writeQueue']],
  [balancerWorld, ['balancer']],
  [failoverWorld, ['balancer']],
]);

export const worldKinds: readonly WorldKind[] = [...worldMachines.keys()];
