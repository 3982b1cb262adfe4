/** @packageDocumentation Internals, for tests and tools. They may change in any release. */
export { BalancerCore } from './core/balancer-core.ts';
export type { BalancerEffect, BalancerInput } from './core/messages.ts';
export type { PickView } from './core/strategy.ts';
export { hedgingOf } from './balancer.ts';
export { type Ask, Hedging, type HedgingOptions } from './hedging.ts';
