/**
 * Tells a slow commit from a lost one. A linearizable read needs a leader and a quorum, but no disk write. While reads through the same
 * replica succeed, a retry of the commit would only wait for the same disks again.
 */
import type { Clock, ClusterError, Done, TimerHandle } from '@cluster/core';
import type { Cancellable } from './control-store.ts';

/** The timeout of a commit while reads succeed. */
export const slowCommitMs = (callMs: number): number => Math.max(callMs, 30_000);

/** Reads periodically until it is cancelled, and reports an unavailable store within `limitMs`. */
export function probeStore(
  clock: Clock,
  limitMs: number,
  read: (timeoutMs: number, done: Done<unknown>) => void,
  onUnavailable: (error: ClusterError) => void,
): Cancellable {
  const halfMs = Math.ceil(limitMs / 2);
  const probe = (): void =>
    read(halfMs, (outcome) => {
      if (timer === null) return;
      if (outcome.ok) timer = clock.setTimer(halfMs, probe);
      else onUnavailable(outcome.error);
    });
  let timer: TimerHandle | null = clock.setTimer(halfMs, probe);
  return {
    cancel: () => {
      timer?.cancel();
      timer = null;
    },
  };
}
