/** @packageDocumentation Simulated runs that a page can show: event by event, with choices as data. Runs in a browser. */
export type { LiveStart } from '../live/live-world.ts';
export { hasWorld, mutants, watchedWorlds } from './kinds.ts';
export { LabRun, openRun, openWatched } from './run.ts';
export { addOwn, type Advance, type HandChoice, type LabOptions, ownRuns, type WatchedRun } from './own.ts';
export { type Choice, type LabSpec, nodesMax, parseSpec } from './spec.ts';
