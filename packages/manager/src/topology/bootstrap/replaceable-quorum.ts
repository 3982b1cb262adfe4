/** Lets bootstrap replace the quorum group together with the main group, and withholds the quorum while the node is isolated. */
import type { QuorumComponent } from '../../replication/quorum/ports.ts';
import type { QuorumChange } from '../../base/types.ts';

export interface ReplaceableQuorum extends QuorumComponent {
  /** Opens the group again after `stop()`. */
  reopen(): Promise<void>;
}

export async function replaceableQuorum(
  open: () => Promise<QuorumComponent | null>,
  isolation: { readonly isIsolated: boolean },
): Promise<ReplaceableQuorum | null> {
  const first = await open();
  if (first === null) return null;
  let current = first;
  let isStopped = false;
  const listeners: ((change: QuorumChange) => void)[] = [];
  const publish = (change: QuorumChange): void => {
    for (const listener of listeners) listener(change);
  };
  const isWithheld = (): boolean => isolation.isIsolated || isStopped;
  first.onEvent(publish);
  return {
    view: {
      get holdsQuorum() {
        return !isWithheld() && current.view.holdsQuorum;
      },
      get epoch() {
        return current.view.epoch;
      },
      get partition() {
        return current.view.partition;
      },
      get roster() {
        return current.view.roster;
      },
      get missing() {
        return current.view.missing;
      },
      permits: (mode, ...rest) =>
        isolation.isIsolated && mode !== 'available'
          ? { allowed: false, reason: 'no_quorum' }
          : current.view.permits(mode, ...rest),
    },
    get roster() {
      return current.roster;
    },
    get log() {
      return isStopped ? undefined : current.log;
    },
    onEvent: (listener) => void listeners.push(listener),
    stop: async () => {
      if (isStopped) return;
      isStopped = true;
      await current.stop();
    },
    reopen: async () => {
      current = (await open()) ?? current;
      current.onEvent(publish);
      isStopped = false;
    },
  };
}
