/** @packageDocumentation Helpers for the other @cluster packages. This entry is not public API, and may change with each release. */
export { LazySignal } from './lazy-signal.ts';
export { type StateMachineOverrides, wrapStateMachine } from './wrap-state-machine.ts';
