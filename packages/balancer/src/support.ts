/** @packageDocumentation What the other @cluster packages use. It is not public API, and may change in any release. */
export { balancerConfigSchema, parseBalancerConfig } from './config.ts';
export { explanationLine } from './core/explanation.ts';
