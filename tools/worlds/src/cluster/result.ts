/** The outcome of a call into another process. */
import { ClusterError, describeError } from '@cluster/core';

export type Result<T> =
  | { readonly ok: true; readonly value: T }
  | { readonly ok: false; readonly error: string };

export const errorText = (error: unknown): string =>
  ClusterError.is(error) ? error.line : describeError(error);
