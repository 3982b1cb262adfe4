/** The outcome of a call into another process. */
import { ClusterError } from '@cluster/core';
import { describeError } from '@cluster/core/support';

export type Result<T> =
  | { readonly ok: true; readonly value: T }
  | { readonly ok: false; readonly error: string };

export const errorText = (error: unknown): string =>
  ClusterError.is(error) ? error.line : describeError(error);
