/** The events that `cluster node` prints for a reader. With `--json` it prints them all. */
import type { ClusterEvent } from '@cluster/manager';
import { eventText } from '@cluster/manager/support';
import { line } from './safe-output.ts';

export class EventLines {
  readonly #members = new Map<string, { readonly addr: string; readonly isSuspect: boolean }>();
  #voters = '';

  /** Null if the event tells an operator nothing new. */
  of(event: ClusterEvent): string | null {
    if (event.type === 'RosterChanged') {
      const before = this.#voters;
      this.#voters = event.voters.toSorted().join();
      return this.#voters === before ? null : eventText(event);
    }
    if (!('node' in event)) return eventText(event);
    const { addr, id, state } = event.node;
    const before = this.#members.get(id);
    if (event.type === 'Reaped') this.#members.delete(id);
    else this.#members.set(id, { addr, isSuspect: state === 'Suspect' });
    if (event.type !== 'Updated') return eventText(event);
    // Most updates only change the tags with which nodes coordinate.
    if (before !== undefined && before.addr !== addr) return line`${id} has moved to ${addr}`.trimEnd();
    return before?.isSuspect === true && state === 'Alive'
      ? line`${id} is no longer suspected`.trimEnd()
      : null;
  }
}
