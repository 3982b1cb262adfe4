import type { CompleteStatus, LogStatus } from './ports.ts';

/** Fills in the fields that the Raft log of an earlier release does not report. */
export const completeStatus = (given: LogStatus): CompleteStatus => ({
  ...given,
  firstIndex: given.firstIndex ?? 1,
  awaitsJump: given.awaitsJump ?? false,
  outgoing: given.outgoing ?? [],
  staging: given.staging ?? [],
  isReconfiguring: given.isReconfiguring ?? false,
  reconfigurations: given.reconfigurations ?? 0,
  log: given.log,
  assignedLog: given.assignedLog,
  isCutOff: given.isCutOff ?? false,
  admission: given.admission ?? 'member',
  strangers: given.strangers ?? [],
  returning: given.returning ?? [],
  followers: given.followers ?? [],
  snapshotFailures: given.snapshotFailures,
  snapshotStall: given.snapshotStall,
  repair: given.repair ?? null,
  isLogIncomplete: given.isLogIncomplete ?? false,
  logBytes: given.logBytes ?? 0,
});
