/**
 * The nodes to which a client sends writes. It caches the leader, so that they need no forwarding; if the cache is stale, the node forwards
 * them.
 */
import type { Clock } from '@cluster/core';
import { controlMessages } from '../messaging/control-messages.ts';
import { tryControl } from '../messaging/peer-support.ts';
import type { MessengerComponent } from '../messaging/ports.ts';
import type { Targets } from '../replication/failover.ts';
import type { ShardRoute } from './shard-route.ts';

/** How long a response is cached while there are writes. */
const freshMs = 1000;
const call = { timeoutMs: 1000, failFast: true } as const;

export class ClientTargets implements Targets {
  readonly all: () => readonly string[];
  readonly #clock: Clock;
  readonly #messenger: Pick<MessengerComponent, 'request'>;
  readonly #route: ShardRoute | undefined;
  #leader: string | null = null;
  #askedMs = -Infinity;

  constructor(
    clock: Clock,
    messenger: Pick<MessengerComponent, 'request'>,
    all: () => readonly string[],
    route?: ShardRoute,
  ) {
    this.#route = route;
    this.all = all;
    this.#clock = clock;
    this.#messenger = messenger;
  }

  /** The leader, if it is one of these nodes. If the cache is stale, refreshes it from `next` in the background. */
  first(nodes: readonly string[], next: string | undefined): string | null {
    const hosts = this.#route?.hosts();
    if (hosts) return hosts.find((id) => id === this.#route?.leaderId) ?? null;
    const nowMs = this.#clock.nowMs();
    if (next !== undefined && nowMs - this.#askedMs >= freshMs) {
      this.#askedMs = nowMs;
      // A node before 0.3 does not know this request.
      void tryControl(this.#messenger, next, controlMessages.leader, undefined, call).then(
        (reply) => (this.#leader = reply.type === 'response' ? reply.value : null),
      );
    }
    return this.#leader !== null && nodes.includes(this.#leader) ? this.#leader : null;
  }

  failed(): void {
    if (this.#route) this.#route.leaderId = null;
    this.#leader = null;
  }
}
