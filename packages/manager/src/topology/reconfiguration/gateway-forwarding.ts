/** A gateway is not a member of any Raft group, so it forwards `addNode` and `removeNode` to a voter as a whole. */
import type { ClusterError } from '@cluster/core';
import type { Deadline } from '../../base/deadline.ts';
import { asClusterError } from '../../base/errors.ts';
import { handleControl, orFailure, throwIfFailed } from '../../network/messaging/control.ts';
import { controlMessages } from '../../network/messaging/control-messages.ts';
import type { MessengerComponent } from '../../network/messaging/ports.ts';
import type { NodeChange } from '../../network/messaging/control-schemas.ts';
import { orThrow, tryControl } from '../../network/messaging/peer-support.ts';

const retryMs = 100;
/** Caps an infinite timeout, which JSON cannot carry. */
const attemptMsMax = 3_600_000;
/** The voter cannot make the change, but another one may. */
const unableCodes: ReadonlySet<string> = new Set([
  'MANAGER_NOT_VOTER',
  'MANAGER_LOG_FAILED',
  'MANAGER_STOPPED',
  'RAFT_STOPPED',
  'TRANSPORT_CLOSED',
]);

/** Makes the changes that gateways forward to this node. An error is returned in the response. */
export function serveGateways(
  messenger: Pick<MessengerComponent, 'handle'>,
  apply: (change: NodeChange, options: { timeoutMs: number; signal: AbortSignal }) => Promise<void>,
): void {
  handleControl(messenger, controlMessages.nodeChange, ({ change, timeoutMs }, { signal }) =>
    orFailure(() => apply(change, { timeoutMs, signal })),
  );
}

/**
 * Tries one voter after another until one has decided. Both calls are idempotent, so a retry is safe.
 * @param voters the other voters that may be alive.
 * @returns false if there is none.
 * @throws ClusterError the voter's, or `MANAGER_CHANGE_UNFINISHED`.
 */
export async function forwardToVoter(
  messenger: Pick<MessengerComponent, 'isConnected' | 'request'>,
  voters: () => readonly string[],
  change: NodeChange,
  deadline: Deadline,
): Promise<boolean> {
  const failedLogs = new Set<string>();
  const failures = new Map<string, number>();
  // The node that is being removed comes last: it stops being a member before it can respond.
  const rank = (id: string): number =>
    (failures.get(id) ?? 0) + (messenger.isConnected(id) ? 0 : 1) + (id === change.nodeId ? 0.5 : 0);
  let last: ClusterError | undefined;
  for (;;) {
    const [to] = voters().toSorted((a, b) => rank(a) - rank(b));
    if (to === undefined) return false;
    deadline.check('MANAGER_CHANGE_UNFINISHED', last);
    const timeoutMs = Math.min(deadline.leftMs, attemptMsMax);
    const call = { timeoutMs, signal: deadline.signal, failFast: true };
    const reply = await tryControl(messenger, to, controlMessages.nodeChange, { change, timeoutMs }, call);
    try {
      throwIfFailed(orThrow(reply));
      return true;
    } catch (error) {
      last = asClusterError(error);
      const isFinal =
        reply.type === 'response' ? !unableCodes.has(last.code) : last.code === 'TRANSPORT_CLOSED';
      if (last.code === 'MANAGER_LOG_FAILED') failedLogs.add(to);
      if (isFinal || (failedLogs.has(to) && voters().every((id) => failedLogs.has(id)))) throw last;
      failures.set(to, (failures.get(to) ?? 0) + 1);
    }
    await deadline.sleep(retryMs);
  }
}
