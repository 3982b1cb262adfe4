/** Passes the result of a promise to a callback, which is called once. */
import { ClusterError, type Done, type Outcome } from '@cluster/core';
import { describeError } from '@cluster/core/support';
import { failed } from './thread.ts';

export async function settle<T>(promise: Promise<T>, done: Done<T>): Promise<void> {
  let outcome: Outcome<T>;
  try {
    outcome = { ok: true, value: await promise };
  } catch (error) {
    outcome = { ok: false, error: ClusterError.is(error) ? error : failed(describeError(error)) };
  }
  done(outcome);
}
