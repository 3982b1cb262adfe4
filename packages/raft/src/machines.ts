/** @packageDocumentation The machines of this package, for any xstate tool. */
export { configurationMachine } from './core/configuration.machine.ts';
export { identityMachine } from './core/identity.machine.ts';
export { indexJumpMachine } from './core/index-jump.machine.ts';
export { progressMachine } from './core/progress.machine.ts';
export { quiescenceMachine } from './core/quiescence.machine.ts';
export { readmissionMachine } from './core/readmission.machine.ts';
export { repairMachine } from './core/repair.machine.ts';
export { roleMachine } from './core/role.machine.ts';
export { snapshotTransferMachine } from './core/snapshot-transfer.machine.ts';
export { snapshotMachine } from './core/snapshot.machine.ts';
