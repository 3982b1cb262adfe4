/** @packageDocumentation The state machines of this package, for any xstate tool. */
export { failoverMachine } from './controller/failover.machine.ts';
export { electionMachine } from './controller/election.machine.ts';
export { lockMachine } from './locks/lock.machine.ts';
export { onceMachine } from './locks/once.machine.ts';
export { singletonMachine } from './locks/singleton.machine.ts';
export { suspicionMachine } from './controller/suspicion.machine.ts';
export { nodeLeaseMachine } from './node-lease/node-lease.machine.ts';
export { fencingFloorMachine } from './locks/fencing-floor.machine.ts';
