/**
 * @packageDocumentation The portable API of the manager, which also runs in a browser. `@cluster/manager/node` binds it
 * to Node.
 */
export { brokenConstraint } from '@cluster/core';
export { applyTransactionEntry, participant, transactionRefused } from '@cluster/transactions';
export { ClusterError, type ClusterErrorCode } from './base/cluster-error.ts';
export { managerConfigSchema, parseManagerConfig } from './base/config.ts';
export { managerError, managerErrors } from './base/errors.ts';
export { eventText } from './operations/events/event-text.ts';
export { ClusterMetadata } from './network/membership/cluster-metadata.ts';
export {
  clientKinds,
  clusterMessageSchema,
  messageKinds,
  messageSchemas,
} from './network/messaging/messages.ts';
export type * from './wiring/public-types.ts';
