/**
 * @packageDocumentation The callback API under `Transport`, for libraries that build on the transport or implement its ports. It skips
 * promises and argument validation. Applications should use the main entry.
 */
export type { EngineContext, EngineHandler } from './handlers.ts';
export type { Call } from './peer/calls.ts';
export type { Attempt } from './staggered-dial.ts';
export { TransportEngine } from './transport-engine.ts';
export { engineOf } from './transport.ts';
