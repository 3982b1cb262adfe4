/** @packageDocumentation Internals, for tests and tools. They may change in any release. */
export { HealthCore } from './core/health-core.ts';
export type { HealthEffect, HealthInput } from './core/messages.ts';
export { RollingHistogram } from './core/rolling-histogram.ts';
export { SampleWindow } from './core/sample-window.ts';
export { type ScoreExtras, scoreOf } from './core/score.ts';
