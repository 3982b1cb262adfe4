import type { FuzzTarget } from '../target.ts';
import { managerTarget } from './manager.ts';
import { raftSnapshotsTarget } from './raft-snapshots.ts';
import { raftTarget } from './raft.ts';
import { sqlDifferentialSingleTarget, sqlDifferentialTarget } from './sql-differential.ts';
import { sqlGuardsTarget } from './sql-guards.ts';
import { sqlOracleTarget } from './sql-oracle.ts';
import { sqlTarget } from './sql.ts';
import { swimTarget } from './swim.ts';
import { transportTarget } from './transport.ts';

export const fuzzTargets: readonly FuzzTarget[] = [
  swimTarget,
  transportTarget,
  raftTarget,
  raftSnapshotsTarget,
  managerTarget,
  sqlTarget,
  sqlGuardsTarget,
  sqlDifferentialTarget,
  sqlDifferentialSingleTarget,
  sqlOracleTarget,
];
