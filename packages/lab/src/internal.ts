/** @packageDocumentation Internals, for tests and tools. They may change in any release. */
export { type Breakpoint, formatBreakpoint, hitsBreakpoint, parseBreakpoint } from './breakpoint.ts';
export { BreakpointSearch } from './breakpoint-search.ts';
export { liveNodeError, parseLiveUrl } from './live-url.ts';
export { TraceMerger } from './merge.ts';
export { stepLine, type StoryLine } from './story/lines.ts';
export { explainViolation, type Story } from './story/story.ts';
export { isTraceName, noTraceFiles, withoutStatusFiles } from './trace-files.ts';
export { TraceReader, traceRefused } from './trace-reader.ts';
