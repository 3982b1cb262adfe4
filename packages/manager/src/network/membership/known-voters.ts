/**
 * The voters of the main group, as far as this node knows. A replica reads them from its Raft log. Any other node follows gossip, or else
 * the `voters` setting, so there they are only routing hints.
 */
import type { Clock } from '@cluster/core';
import { plainEqual } from '@cluster/core/support';
import type { NodeContext } from '../../base/context.ts';

/** The Raft log of the main group. */
interface MainLog {
  position(): { readonly voters: readonly string[] };
}

/** How long a gateway stays with the log ID that it has reported to a client. The client trusts it for less: see `client/cluster-pin.ts`. */
const reportedForMs = 3000;

export class KnownVoters {
  /** Set by replication. `gateway`: the node has no Raft log, or is outside its configuration. */
  role: 'replica' | 'gateway' | 'failed' = 'gateway';
  /** Whether a voter has reported a leader. Bootstrap sets it. */
  reportsLeader = (_voter: string): boolean => false;
  readonly #nodeId: string;
  readonly #listed: readonly string[];
  readonly #log: MainLog | undefined;
  #advertised: readonly string[] = [];
  /** On a gateway whose list of voters is outdated: those that it has followed since. */
  #followed: readonly string[] | null = null;
  /** The log ID that the listed or followed voters have announced. */
  #followedLogId: string | null = null;
  #advertisedLogId: string | null = null;
  /** The log IDs of the live voters of any cluster that is not fenced, according to gossip. */
  #logIds: ReadonlyMap<string, string> = new Map();
  #pinnedLogId: string | undefined;
  #reported = { logId: '', untilMs: -Infinity };
  readonly #clock: Clock;
  readonly #listeners: (() => void)[] = [];

  /** @param log undefined on a node that is configured as a gateway. */
  constructor(
    { clock, config, nodeId }: Pick<NodeContext, 'clock' | 'config' | 'nodeId'>,
    log: MainLog | undefined,
  ) {
    this.#clock = clock;
    this.#nodeId = nodeId;
    this.#listed = config.voters ?? [];
    this.#log = log;
  }

  all(): readonly string[] {
    if (this.#followsList) return this.#followed ?? this.#listed;
    const stored = this.#log?.position().voters ?? [];
    if (stored.length > 0 && this.role !== 'gateway') return stored;
    // A removed replica no longer learns of configuration changes, and the list of a node that joined a grown cluster is outdated.
    return [this.#advertised, stored].find((known) => known.length > 0) ?? this.#listed;
  }

  /** The nodes that can serve data: the voters, without this node unless it has a working replica. */
  hosts(): readonly string[] {
    if (this.role === 'replica') return this.all();
    const own = this.#liveLogId();
    // A restored copy may have the name of a voter.
    const isOwn = (id: string): boolean => own === undefined || (this.#logIds.get(id) ?? own) === own;
    return this.all().filter((id) => id !== this.#nodeId && isOwn(id));
  }

  /** On a gateway: the log ID of the cluster to which it forwards queries. Undefined on a replica, and until it has seen a leader. */
  get logId(): string | undefined {
    if (this.role === 'replica') return undefined;
    if (this.#clock.nowMs() < this.#reported.untilMs) return this.#reported.logId;
    return this.#liveLogId() ?? this.#pinnedLogId;
  }

  /**
   * The log ID that a gateway tells a client; undefined if that cluster is down. The client's queries then reach no other cluster before
   * it has asked again.
   */
  reportLogId(): string | undefined {
    const [logId, nowMs] = [this.#liveLogId(), this.#clock.nowMs()];
    if (logId !== undefined && (logId === this.#reported.logId || nowMs >= this.#reported.untilMs))
      this.#reported = { logId, untilMs: nowMs + reportedForMs };
    return logId;
  }

  /** Like a client, a gateway stays with its cluster while a voter of it is alive. One without a leader may be left over from a restore. */
  #liveLogId(): string | undefined {
    const voters = this.all();
    const pinned = this.#pinnedLogId;
    if (pinned !== undefined && voters.some((id) => this.#logIds.get(id) === pinned)) return pinned;
    const next = this.#followsList ? this.#followedLogId : this.#advertisedLogId;
    const isLed =
      next !== null && voters.some((id) => this.#logIds.get(id) === next && this.reportsLeader(id));
    return isLed ? (this.#pinnedLogId = next) : undefined;
  }

  get #followsList(): boolean {
    return this.#log === undefined && this.#listed.length > 0;
  }

  /** The voters of this node's cluster, according to gossip. */
  get advertised(): readonly string[] {
    return this.#advertised;
  }

  /**
   * Called by bootstrap after each survey. A gateway follows the configuration changes that gossip shows, but never to a different cluster.
   * Gossip can skip the configurations in which old and new voters overlap, so the log ID also identifies the cluster.
   */
  surveyed(advertised: readonly string[], logId: string | null, logIds: ReadonlyMap<string, string>): void {
    this.#logIds = logIds;
    const isNew = !plainEqual(advertised, this.#advertised);
    this.#advertised = advertised;
    this.#advertisedLogId = logId;
    const known = this.#followed ?? this.#listed;
    const kept = advertised.filter((id) => known.includes(id)).length;
    if (kept > 0) this.#followedLogId = logId;
    const isSameCluster = kept > 0 || (logId !== null && logId === this.#followedLogId);
    if (isSameCluster && (kept < advertised.length || this.#followed !== null)) this.#followed = advertised;
    if (isNew) for (const listener of this.#listeners) listener();
  }

  /** Calls the listener when `advertised` has changed. In a large cluster, that may be some time after the membership event. */
  onAdvertised(listener: () => void): void {
    this.#listeners.push(listener);
  }
}
