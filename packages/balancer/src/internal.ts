/** @packageDocumentation Internals, for tests and tools. They may change in any release. */
export { hedgingOf } from './balancer.ts';
export { strategyNames } from './config.ts';
export { Hedging } from './hedging.ts';
