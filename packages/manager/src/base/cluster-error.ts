/** The errors that a manager or a client throws: its own, and those of the packages underneath, which keep their codes. */
import {
  ClusterError as AnyClusterError,
  type ClusterErrorClass,
  type ClusterErrorCode,
} from '@cluster/core';

export type { ClusterErrorCode };

/**
 * The one error type of the cluster, with the codes that a manager or a client throws: one that is misspelt does not compile. They
 * include the `SQL_…` codes. Name those of your own database in the call: `ClusterError.is<'CONFLICT'>(error)`.
 */
export const ClusterError: ClusterErrorClass<ClusterErrorCode> = AnyClusterError;
/** An error of a manager or a client. */
export type ClusterError = AnyClusterError<ClusterErrorCode>;
