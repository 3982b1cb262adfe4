/**
 * A client's cache of the leader of one Raft group, and of the hosts of a placed shard, so that calls need no forwarding. If it is stale,
 * the node that gets a call forwards it.
 */
import type { Clock } from '@cluster/core';
import { controlMessages } from '../network/messaging/control-messages.ts';
import { tryControl } from '../network/messaging/peer-support.ts';
import type { MessengerComponent } from '../network/messaging/ports.ts';
import type { Targets } from '../replication/failover.ts';
import type { ClusterView } from './cluster-view.ts';

/** How long a response is cached while there are calls. */
const freshMs = 1000;
/** The same, if every voter stores the shard. A cluster may start to place its shards at any time. */
const unplacedFreshMs = 30_000;

type Requester = Pick<MessengerComponent, 'request'>;

export interface TargetShard {
  readonly group: number;
  /** It sends requests as they are, without a group. */
  readonly messenger: Requester;
  readonly view: ClusterView;
}

export class ClientTargets implements Targets {
  readonly all: () => readonly string[];
  readonly #clock: Clock;
  readonly #messenger: Requester;
  readonly #shard: TargetShard | undefined;
  #leader: string | null = null;
  #leaderDueMs = -Infinity;
  #hosts: readonly string[] = [];
  #hostsDueMs = -Infinity;
  #turn = 0;

  /** @param messenger sends requests to the group. @param shard undefined for the main database and the default one. */
  constructor(clock: Clock, messenger: Requester, all: () => readonly string[], shard?: TargetShard) {
    this.all = all;
    this.#clock = clock;
    this.#messenger = messenger;
    this.#shard = shard;
  }

  /** The reachable hosts; null if none is known, or every voter stores the group. It refreshes them in the background. */
  hosts(): readonly string[] | null {
    const shard = this.#shard;
    if (shard === undefined) return null;
    const reachable = this.#hosts.filter((id) => shard.view.isReachable(id));
    if (this.#clock.nowMs() >= this.#hostsDueMs) void this.#loadHosts(shard, reachable);
    return reachable.length > 0 ? reachable : null;
  }

  /** The leader, if it is one of these nodes. If the cache is stale, refreshes it in the background: from a host, or else from `next`. */
  first(nodes: readonly string[], next: string | undefined): string | null {
    const hosts = this.hosts();
    if (hosts === null && next !== undefined && this.#clock.nowMs() >= this.#leaderDueMs)
      void this.#loadLeader(next);
    return (hosts ?? nodes).find((id) => id === this.#leader) ?? null;
  }

  failed(): void {
    this.#leader = null;
  }

  async #loadLeader(from: string): Promise<void> {
    this.#leaderDueMs = this.#clock.nowMs() + freshMs;
    const call = { timeoutMs: 1000, failFast: true };
    const reply = await tryControl(this.#messenger, from, controlMessages.leader, undefined, call);
    this.#leader = reply.type === 'response' ? reply.value : null;
  }

  async #loadHosts({ group, messenger, view }: TargetShard, known: readonly string[]): Promise<void> {
    this.#hostsDueMs = this.#clock.nowMs() + freshMs;
    view.refresh();
    const nodes = known.length > 0 ? known : view.candidates();
    const to = nodes.find((id) => id === this.#leader) ?? nodes[this.#turn++ % nodes.length];
    if (to === undefined) return;
    const call = { timeoutMs: 2000, failFast: true };
    const reply = await tryControl(messenger, to, controlMessages.shardRoute, { group }, call);
    if (reply.type === 'failed') {
      this.failed();
      return view.unreachable(to);
    }
    const route = reply.type === 'response' ? reply.value : null;
    this.#hosts = route?.replicas.map(({ nodeId }) => nodeId) ?? [];
    if (route === null) return void (this.#hostsDueMs = this.#clock.nowMs() + unplacedFreshMs);
    this.#leader = route.leaderId;
    view.addHosts(route.replicas);
  }
}
