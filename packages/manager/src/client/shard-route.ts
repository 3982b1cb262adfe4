/** The hosts and the leader of a placed shard, as a client knows them. If they are outdated, the node that gets a call forwards it. */
import type { Clock } from '@cluster/core';
import { controlMessages } from '../messaging/control-messages.ts';
import { tryControl } from '../messaging/peer-support.ts';
import type { MessengerComponent } from '../messaging/ports.ts';
import type { ClusterView } from './cluster-view.ts';

/** How long a response is cached while there are calls. A cluster may start to place its shards at any time. */
const freshMs = { placed: 1000, everywhere: 30_000 };
const call = { timeoutMs: 2000, failFast: true } as const;

export interface ShardRouteOptions {
  readonly clock: Clock;
  readonly messenger: Pick<MessengerComponent, 'request'>;
  readonly view: ClusterView;
  readonly group: number;
}

export class ShardRoute {
  leaderId: string | null = null;
  readonly #options: ShardRouteOptions;
  #hosts: readonly string[] = [];
  #dueMs = -Infinity;
  #turn = 0;

  constructor(options: ShardRouteOptions) {
    this.#options = options;
  }

  /** The reachable hosts; null if none is known, or every voter stores the shard. It refreshes them in the background. */
  hosts(): readonly string[] | null {
    const { clock, view } = this.#options;
    const reachable = this.#hosts.filter((id) => view.isReachable(id));
    if (clock.nowMs() >= this.#dueMs) void this.#load(reachable);
    return reachable.length > 0 ? reachable : null;
  }

  async #load(hosts: readonly string[]): Promise<void> {
    const { clock, group, messenger, view } = this.#options;
    this.#dueMs = clock.nowMs() + freshMs.placed;
    view.refresh();
    const nodes = hosts.length > 0 ? hosts : view.candidates();
    const to = nodes.find((id) => id === this.leaderId) ?? nodes[this.#turn++ % nodes.length];
    if (to === undefined) return;
    const reply = await tryControl(messenger, to, controlMessages.shardRoute, { group }, call);
    const route = reply.type === 'response' ? reply.value : null;
    this.leaderId = route?.leaderId ?? null;
    if (reply.type === 'failed') return view.unreachable(to);
    this.#hosts = route?.replicas.map(({ nodeId }) => nodeId) ?? [];
    if (route === null) this.#dueMs = clock.nowMs() + freshMs.everywhere;
    else view.addHosts(route.replicas);
  }
}
