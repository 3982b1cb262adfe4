import { ClusterError } from '@cluster/core';

/** An error in the certificates, keys or CA that the caller supplied. */
export const certificateError = (
  code: string,
  message: string,
  advice: string,
  cause?: unknown,
): ClusterError => new ClusterError({ code, fault: 'caller', message, advice, cause });
