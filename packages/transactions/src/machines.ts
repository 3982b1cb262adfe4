/** @packageDocumentation The machines of this package, for any xstate tool. */
export { transactionMachine } from './coordinator/transaction.machine.ts';
export { interactiveMachine } from './interactive/interactive.machine.ts';
export { participationMachine } from './participant/participation.machine.ts';
export { writeQueueMachine } from './write-queue/write-queue.machine.ts';
