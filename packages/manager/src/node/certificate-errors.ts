import { ClusterError } from '@cluster/core';
import { managerError } from '../base/errors.ts';

const codes = {
  TRANSPORT_AUTHORITY_UNREADABLE: 'MANAGER_AUTHORITY_UNREADABLE',
  TRANSPORT_CERTIFICATE_UNREADABLE: 'MANAGER_CERTIFICATE_UNREADABLE',
  TRANSPORT_CERTIFICATE_UNSUITABLE: 'MANAGER_AUTHORITY_UNSUITABLE',
  TRANSPORT_IDENTITY_MISMATCH: 'MANAGER_CERTIFICATE_MISMATCH',
} as const;

/** Rethrows an error of the transport's certificate authority with the manager's code for it. */
export function rethrowWithManagerCode(error: unknown): never {
  if (!ClusterError.is<keyof typeof codes>(error) || !Object.hasOwn(codes, error.code)) throw error;
  throw managerError(codes[error.code], error.message, { cause: error.cause });
}
