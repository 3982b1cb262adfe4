/** @packageDocumentation What the other @cluster packages and the tools use on Node. It is not public API, and may change in any release. */
export { snapshotInBackup } from './backup-reader.ts';
export { packResults } from './engine/engine-state-machine.ts';
export { openLogFolder } from './log-folder.ts';
export type { RestoreShare } from './restore.ts';
export { readSurvivingLog, survivingGroups } from './surviving-logs.ts';
