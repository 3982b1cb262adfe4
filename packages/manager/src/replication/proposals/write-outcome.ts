/** What the error of a write says about its outcome. */
import { ClusterError } from '@cluster/core';

const rejections = new WeakMap<object, number>();

/** Records that an error is the result of the write's entry in the Raft log, and so the outcome of all its attempts. */
export function rejectedAt<E>(error: E, index: number | null): E {
  if (index !== null && typeof error === 'object' && error !== null) rejections.set(error, index);
  return error;
}

/** The index of the entry whose result the error is; null for any other error. */
export const rejectionIndex = (error: unknown): number | null => rejections.get(error as object) ?? null;

/** The error of an attempt, after an earlier one has ended with an unknown outcome. */
export function afterDoubt(error: ClusterError): ClusterError {
  if (error.stateChanged || error.code === 'MANAGER_DATA_HELD' || rejectionIndex(error) !== null)
    return error;
  const { code, fault, message, advice, retry } = error;
  return new ClusterError({
    code,
    fault,
    message,
    advice: `An earlier attempt of this write may have been applied: read the data to find out. ${advice}`,
    retry,
    stateChanged: true,
    cause: error,
  });
}
