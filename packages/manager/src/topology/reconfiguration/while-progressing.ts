/** Keeps `addNode()` and `removeNode()` waiting while a new voter receives a snapshot, which takes as long as the database is large. */
import { ClusterError } from '@cluster/core';

/** Preparing and installing a snapshot report no bytes, so the progress may stay the same for this many timeouts. */
const unchangedMax = 10;

/**
 * Retries a membership change that has timed out, until no snapshot has been in flight for a whole attempt, or it has stalled.
 * @param progress describes the snapshot transfers to the node; empty if there are none, and null if the change must not be retried.
 */
export async function whileProgressing(
  attempt: () => Promise<void>,
  progress: () => Promise<string | null>,
): Promise<void> {
  for (let last = '', unchanged = 0; ;) {
    try {
      return await attempt();
    } catch (error) {
      if (!ClusterError.is(error) || error.code !== 'MANAGER_CHANGE_UNFINISHED') throw error;
      const current = await progress();
      unchanged = current === last ? unchanged + 1 : 0;
      if (current === null || unchanged > (current === '' ? 0 : unchangedMax)) throw error;
      last = current;
    }
  }
}
