/** @packageDocumentation What the other @cluster packages use. It is not public API, and may change in any release. */
export { managerConfigSchema, parseManagerConfig } from './base/config.ts';
export type { NodePath } from './base/types.ts';
export type { NodeActivity } from './network/messaging/health-schemas.ts';
export { eventText } from './operations/events/event-text.ts';
export type { ShardHost, ShardMove } from './operations/health/shard-status.ts';
