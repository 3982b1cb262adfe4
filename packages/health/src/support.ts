/** @packageDocumentation What the other @cluster packages use. It is not public API, and may change in any release. */
export { healthConfigSchema, parseHealthConfig } from './config.ts';
