/**
 * Keeps the writes of a caller's client session within its deduplication window, although priorities reorder them.
 *
 * Raft rejects a sequence number that is a whole window below the highest one applied. So a write waits for each write of another priority
 * that it would push out of the window. It waits only for writes that are in progress here, never for a missing number.
 */
import { notBegun, priorities, rankOf, ticketOf } from '@cluster/core/support';
import type { SessionMark } from '@cluster/transactions';
import type { Deadline } from '../../base/deadline.ts';
import { sessionWindow } from './sequencer.ts';

interface Write {
  readonly sequence: number;
  /** A caller that names the session of another must not delay its owner. */
  readonly caller: string | undefined;
  ended: Promise<void> | null;
  onEnded: (() => void) | null;
}

export class CallerWindows {
  /** The writes in progress, by client ID and rank of their priority. */
  readonly #sessions = new Map<number, readonly Set<Write>[]>();

  async run<T>({ clientId, sequence }: SessionMark, deadline: Deadline, work: () => Promise<T>): Promise<T> {
    const ticket = ticketOf(deadline.signal);
    let session = this.#sessions.get(clientId);
    if (session === undefined) this.#sessions.set(clientId, (session = priorities.map(() => new Set())));
    const peers = session[rankOf(ticket?.priority ?? 'Normal')] as Set<Write>;
    const write: Write = { sequence, caller: ticket?.caller, ended: null, onEnded: null };
    peers.add(write);
    try {
      for (let earlier; (earlier = blockerOf(write, peers, session));) {
        const blocker = earlier;
        blocker.ended ??= new Promise((resolve) => (blocker.onEnded = resolve));
        ticket?.beginWait();
        await deadline
          .with(notBegun)
          .limit(blocker.ended, 'MANAGER_QUERY_TIMEOUT')
          .finally(() => ticket?.endWait());
      }
      return await work();
    } finally {
      peers.delete(write);
      write.onEnded?.();
      if (session.every(({ size }) => size === 0)) this.#sessions.delete(clientId);
    }
  }
}

/** The highest of the writes that this one must not overtake. */
function blockerOf(
  { caller, sequence }: Write,
  peers: Set<Write>,
  session: readonly Set<Write>[],
): Write | null {
  let blocker: Write | null = null;
  for (const writes of session) {
    if (writes === peers) continue;
    for (const other of writes) {
      const isAtRisk = other.caller === caller && other.sequence <= sequence - sessionWindow;
      if (isAtRisk && other.sequence > (blocker?.sequence ?? 0)) blocker = other;
    }
  }
  return blocker;
}
