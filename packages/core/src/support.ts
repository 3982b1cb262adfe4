/** @packageDocumentation Helpers for the other @cluster packages. This entry is not public API, and may change with each release. */
export * from './package-support.ts';
export { withStandardNames } from './aliases.ts';
export { CachedResults } from './cached-results.ts';
export { addCallerFrames, toCallPromise, withCallerFrames } from './caller-frames.ts';
export { CancellableClock } from './cancellable-clock.ts';
export { wakingClock } from './deadline.ts';
export { valueAt } from './derived-defaults.ts';
export { diskSpaceOf, type FileSystemStats } from './disk-space.ts';
export { formatDuration } from './duration.ts';
export {
  type EngineContents,
  engineContentsKey,
  engineContentsOf,
  type EngineState,
} from './engine-contents.ts';
export { LazySignal } from './lazy-signal.ts';
export {
  describeRemoval,
  refuseRemoved,
  removedFrom,
  type RemovedName,
  removedNames,
} from './removed-names.ts';
export { signalFor } from './signal-for.ts';
export { type StateMachineOverrides, wrapStateMachine } from './wrap-state-machine.ts';
export { TimerLag } from './timer-lag.ts';
export { priorities, type Priority, PriorityQueue, type QueueLink, rankOf } from './priority-queue.ts';
export { Ticket, ticketOf, withTicket } from './ticket.ts';
export { recordingLogger } from './tracing/logged-steps.ts';
