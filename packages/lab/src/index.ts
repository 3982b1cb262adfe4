/** @packageDocumentation Breakpoints, trace merging, explanations of violations, and xstate inspection events. Runs in a browser. */
export { mergeTraces, type TracePart } from './merge.ts';
export { xstateInspector } from './xstate-inspector.ts';
