/** @packageDocumentation The main job, for real: replicated SQL on several processes, with a kill and a recovery. */
export { type DemoOptions, runDemo } from './demo.ts';
export { rehearsalNames, runRehearsals } from './rehearsal/rehearse.ts';
