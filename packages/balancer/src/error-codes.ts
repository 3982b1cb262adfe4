import { ClusterError as AnyClusterError, type ClusterErrorClass, type CoreErrorCode } from '@cluster/core';

/** Every code of an error of this package, and what it means. */
export const balancerErrors = {
  BALANCER_ABORTED: 'The call was aborted by its signal.',
  BALANCER_ARGUMENT_INVALID: 'An argument is invalid. Nothing has changed.',
  BALANCER_ATTEMPT_TIMEOUT: 'An endpoint did not respond within `attemptTimeoutMs`.',
  BALANCER_BROKEN: 'The balancer stopped because of an internal error.',
  BALANCER_CONFIG_INVALID: 'A setting is invalid.',
  BALANCER_ENDPOINT_INVALID:
    'An endpoint has no ID, is listed twice, has a weight that is not positive, or is not a URL that `fetch` can use.',
  BALANCER_KEY_OVERLOADED: 'A hot key exceeds the rate limit `hotspots.keyQueriesMax`.',
  BALANCER_NO_ENDPOINT: 'No endpoint is available for the request.',
  BALANCER_STOPPED: 'The balancer is stopped.',
  BALANCER_TOO_MANY_ENDPOINTS: 'The number of endpoints exceeds `endpointsMax`.',
} as const;

/** A code of balancerErrors. */
export type BalancerErrorCode = keyof typeof balancerErrors;

/** The one error type of the cluster, with the codes that this package throws: one that is misspelt does not compile. */
export const ClusterError: ClusterErrorClass<BalancerErrorCode | CoreErrorCode> = AnyClusterError;
/** An error with a code of this package, or of the disk and the network. */
export type ClusterError = AnyClusterError<BalancerErrorCode | CoreErrorCode>;
