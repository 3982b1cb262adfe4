/** @packageDocumentation Breakpoints, trace merging, explanations of violations, and xstate inspection events. Runs in a browser. */
export { type Breakpoint, formatBreakpoint, hitsBreakpoint, parseBreakpoint } from './breakpoint.ts';
export { liveNodeError, parseLiveUrl } from './live-url.ts';
export { mergeTraces, TraceMerger, type TracePart } from './merge.ts';
export { stepLine, type StoryLine } from './story/lines.ts';
export { explainViolation, type Story } from './story/story.ts';
export { xstateInspector } from './xstate-inspector.ts';
