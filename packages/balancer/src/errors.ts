import { ClusterError } from '@cluster/core';
import { formatDuration, withoutCredentials } from '@cluster/core/support';

export const endpointInvalid = (nodeId: string, problem: string): ClusterError =>
  new ClusterError({
    code: 'BALANCER_ENDPOINT_INVALID',
    fault: 'caller',
    message: `Endpoint ${JSON.stringify(withoutCredentials(nodeId))} is invalid: ${problem}.`,
    advice: 'Correct it and call setEndpoints() again. The previous endpoints are still in use.',
  });

export const endpointNotHttp = (nodeId: string): ClusterError =>
  new ClusterError({
    code: 'BALANCER_ENDPOINT_INVALID',
    fault: 'caller',
    message: `Endpoint ${JSON.stringify(withoutCredentials(nodeId))} is invalid: fetch() needs an HTTP or HTTPS URL without credentials or a query.`,
    advice:
      'Nothing was sent to it. List endpoints like "http://127.0.0.1:8080", and pass credentials in a header.',
  });

export const tooManyEndpoints = (count: number, max: number): ClusterError =>
  new ClusterError({
    code: 'BALANCER_TOO_MANY_ENDPOINTS',
    fault: 'caller',
    message: `The list of ${count} endpoints exceeds the limit of ${max}.`,
    advice: 'Raise endpointsMax, or pass a subset. The previous endpoints are still in use.',
  });

export const balancerBroken = (cause: unknown): ClusterError =>
  new ClusterError({
    code: 'BALANCER_BROKEN',
    fault: 'bug',
    message: 'The balancer stopped because of an internal error.',
    advice: 'Create a new balancer, and report the bug with the trace and the cause of this error.',
    cause,
  });

export const keyOverloaded = (key: string, max: number): ClusterError =>
  new ClusterError({
    code: 'BALANCER_KEY_OVERLOADED',
    fault: 'environment',
    message: `Hot key ${JSON.stringify(key)} exceeds the rate limit of ${max} requests per second.`,
    advice: 'Retry later, cache its value, or add replicas.',
    retry: 'safe',
  });

export const noEndpoint = (): ClusterError =>
  new ClusterError({
    code: 'BALANCER_NO_ENDPOINT',
    fault: 'environment',
    message: 'No endpoint is available for the request.',
    advice: 'Check that endpoints are set, and that they are not all draining or excluded.',
  });

export const balancerStopped = (): ClusterError =>
  new ClusterError({
    code: 'BALANCER_STOPPED',
    fault: 'caller',
    message: 'The balancer is stopped.',
    advice: 'Start a new one.',
  });

export const attemptTimedOut = (nodeId: string, timeoutMs: number): ClusterError =>
  new ClusterError({
    code: 'BALANCER_ATTEMPT_TIMEOUT',
    fault: 'environment',
    message: `Endpoint ${JSON.stringify(withoutCredentials(nodeId))} did not respond within ${formatDuration(timeoutMs)}.`,
    advice: 'It may still execute the request. Check the endpoint, or raise attemptTimeoutMs.',
    retry: 'unsafe',
    stateChanged: true,
  });

/** @param isSent an attempt was in flight. */
export const aborted = (signal: AbortSignal | undefined, isSent = false): ClusterError =>
  new ClusterError({
    code: 'BALANCER_ABORTED',
    fault: 'caller',
    message: 'The call was aborted.',
    advice: 'A request that was already sent may still be executed.',
    ...(isSent && { retry: 'unsafe', stateChanged: true }),
    cause: signal?.reason as unknown,
  });
