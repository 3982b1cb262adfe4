/** @packageDocumentation The machines of this package, for any xstate tool. */
export { coordinatorMachine } from './coordinator/coordinator.machine.ts';
export { interactiveMachine } from './interactive/interactive.machine.ts';
export { participantMachine } from './participant/participant.machine.ts';
export { writeQueueMachine } from './write-queue/write-queue.machine.ts';
