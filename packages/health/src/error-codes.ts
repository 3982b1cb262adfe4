import { ClusterError as AnyClusterError, type ClusterErrorClass, type CoreErrorCode } from '@cluster/core';

/** This package's error codes and their meanings. */
export const healthErrors = {
  HEALTH_ABORTED: 'The call was aborted by its signal.',
  HEALTH_ARGUMENT_INVALID: 'An argument is invalid. Nothing has changed.',
  HEALTH_BROKEN: 'The monitor stopped because of an internal error.',
  HEALTH_CONFIG_INVALID: 'A setting is invalid.',
  HEALTH_HOST_INVALID: 'The string is not a valid `host:port`.',
  HEALTH_TRAIN_IMPOSSIBLE: 'The bandwidth of this path cannot be measured.',
  HEALTH_UNREACHABLE: 'A probe could not resolve or connect to its host.',
} as const;

/** A code of healthErrors. */
export type HealthErrorCode = keyof typeof healthErrors;

/** The shared error class, typed with this package's codes, so that a misspelt code does not compile. */
export const ClusterError: ClusterErrorClass<HealthErrorCode | CoreErrorCode> = AnyClusterError;
/** An error with one of this package's codes, or a disk or network code. */
export type ClusterError = AnyClusterError<HealthErrorCode | CoreErrorCode>;
