/** @packageDocumentation Breakpoints and trace merging, as the lab and the terminal stepper use them. Runs in a browser. */
export { type Breakpoint, formatBreakpoint, hitsBreakpoint, parseBreakpoint } from './breakpoint.ts';
export { liveNodeError, parseLiveUrl } from './live-url.ts';
export { mergeTraces, TraceMerger, type TracePart } from './merge.ts';
