/**
 * @packageDocumentation The portable API of the manager, which also runs in a browser. `@cluster/manager/node` binds it
 * to Node.
 */
export { brokenConstraint } from '@cluster/core';
export { applyTransactionEntry, participant, transactionRefused } from '@cluster/transactions';
export { ClusterError, type ClusterErrorCode } from './cluster-error.ts';
export { managerConfigSchema, parseManagerConfig } from './config.ts';
export { managerError, managerErrors } from './errors.ts';
export { eventText } from './events/event-text.ts';
export { ClusterMetadata } from './membership/cluster-metadata.ts';
export { clientKinds, clusterMessageSchema, messageKinds, messageSchemas } from './messaging/messages.ts';
export type * from './public-types.ts';
export * from './legacy/deprecated.ts';
