/** @packageDocumentation Internals, for tests and tools. They may change in any release. */
export { pinoLogger } from './any-logger.ts';
export type { MachineDefinition, StateDefinition } from './machine-definition.ts';
export { histogramBounds, seriesMax } from './metrics.ts';
export { inState, stateName, type StepAction } from './stepper.ts';
export { type CoreState, decodeTraceHeader, nodeCore, traceHeader } from './trace.ts';
export { type Notable, notableOf } from './tracing/notable.ts';
