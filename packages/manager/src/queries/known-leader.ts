/**
 * A cache of the Raft leader for gateways and clients, so that writes need no forwarding. If it is stale, the receiving
 * node forwards the write.
 */
import type { Clock } from '@cluster/core';
import type { MessengerComponent } from '../messaging/ports.ts';
import { controlTypeIds } from '../messaging/control-messages.ts';

/** How long an answer counts, while there are writes. */
const freshMs = 1000;
const timeoutMs = 1000;

/** Asks a node for the leader. The request is empty, and so is the response of a node that knows no leader. */
export async function askLeader(
  messenger: Pick<MessengerComponent, 'request'>,
  to: string,
): Promise<string | null> {
  const options = { timeoutMs, failFast: true } as const;
  const answer = await messenger.request(to, controlTypeIds.leader, new Uint8Array(0), options);
  return new TextDecoder().decode(answer) || null;
}

export class KnownLeader {
  readonly #clock: Clock;
  readonly #ask: (to: string) => Promise<string | null>;
  #leader: string | null = null;
  #askedMs = -Infinity;

  /** @param ask asks a node who leads. */
  constructor(clock: Clock, ask: (to: string) => Promise<string | null>) {
    this.#clock = clock;
    this.#ask = ask;
  }

  /** The leader, if it is one of these nodes. If the cache is stale, refreshes it from node `at` in the background. */
  among(nodes: readonly string[], at: string | undefined): string | null {
    const nowMs = this.#clock.nowMs();
    if (at !== undefined && nowMs - this.#askedMs >= freshMs) {
      this.#askedMs = nowMs;
      this.#ask(at).then(
        (leader) => (this.#leader = leader),
        // An older release does not know this request.
        () => this.failed(),
      );
    }
    return this.#leader !== null && nodes.includes(this.#leader) ? this.#leader : null;
  }

  /** To be called when the leader has not answered. */
  failed(): void {
    this.#leader = null;
  }
}
