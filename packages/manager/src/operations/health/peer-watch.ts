/** Keeps the monitored paths and the endpoints of the balancer in step with the members and the connections. */
import { BurstLimiter } from '../../base/burst-limiter.ts';
import { smallClusterNodesMax } from '../../base/cluster-size.ts';
import type { NodeContext } from '../../base/context.ts';
import type { KnownVoters } from '../../network/membership/known-voters.ts';
import { capacityOf, tagNames, unreadyAmong } from '../../network/membership/node-info.ts';
import type { MembershipPort, MemberView } from '../../network/membership/ports.ts';
import type { MessengerComponent } from '../../network/messaging/ports.ts';
import type { BalancerPort, Endpoint } from '../../data/queries/ports.ts';
import { ConnectPacer } from './connect-pacer.ts';
import { Growth } from './growth.ts';
import { connectDelayMs, nodesToMeasure } from './measured-peers.ts';
import type { PathsPort } from './ports.ts';

export interface PeerWatchOptions {
  readonly context: NodeContext;
  readonly membership: MembershipPort;
  readonly messenger: MessengerComponent;
  readonly balancer: BalancerPort;
  readonly paths: PathsPort;
  readonly knownVoters: Pick<KnownVoters, 'hosts'>;
}

export class PeerWatch {
  readonly #options: PeerWatchOptions;
  readonly #refreshes: BurstLimiter;
  readonly #growth: Growth;
  readonly #pacer: ConnectPacer;
  /** The peers whose path is monitored. */
  #watched: ReadonlySet<string> = new Set();
  /** The number of live nodes at the last update. */
  #nodes = 0;
  /** At the last update, this node had a replica to use, and none left to connect to. */
  #isConnected = false;

  constructor(options: PeerWatchOptions) {
    this.#options = options;
    const { clock } = options.context;
    this.#refreshes = new BurstLimiter(
      clock,
      () => this.#tryUpdate(),
      () => this.#nodes,
    );
    this.#growth = new Growth(clock, () => this.#tryUpdate());
    this.#pacer = new ConnectPacer(clock, () => this.#tryUpdate());
  }

  /** Updates immediately, or at intervals during a burst of changes. */
  refresh(): void {
    if (this.#refreshes.take()) this.#tryUpdate();
  }

  stop(): void {
    this.#refreshes.stop();
    this.#growth.stop();
    this.#pacer.stop();
  }

  /** A balancer or path monitor that has stopped after a bug rejects every call. `healthCheck()` reports that, and the node continues. */
  #tryUpdate(): void {
    try {
      this.#update();
    } catch (error) {
      const { balancer, paths } = this.#options;
      if ((balancer.failure() ?? paths.failure()) === null) throw error;
    }
  }

  #update(): void {
    const {
      balancer,
      context: { nodeId },
      knownVoters,
      membership,
      messenger,
      paths,
    } = this.#options;
    const members = membership.members();
    const alive = members.filter(({ state }) => state === 'Alive');
    const names = alive.map(({ id }) => id);
    this.#nodes = names.length;
    const measured = nodesToMeasure(
      names,
      knownVoters.hosts(),
      this.#growth.isUnderWay(names.length, connectDelayMs(nodeId, names)) ? this.#watched : null,
    );
    const isMeasuredToo = measured.delete(nodeId);
    if (!isMeasuredToo && names.length > smallClusterNodesMax) this.#pace(measured, names);
    // A node whose path is not monitored may be unreachable; the first query to it will show.
    const isUsable = ({ id }: MemberView): boolean => !measured.has(id) || messenger.isConnected(id);
    // Sticky sessions leave a node that is no longer an endpoint. Strict ones stay until it is dead.
    const endpoints = balancer.isStrict
      ? members.filter(({ state }) => state === 'Alive' || state === 'Suspect')
      : alive.filter(isUsable);
    balancer.setEndpoints(endpoints.map(toEndpoint));
    balancer.setUnready(unreadyAmong(endpoints));
    for (const peer of measured) {
      if (this.#watched.has(peer)) continue;
      paths.watch(peer);
      // Connect ahead of need. Of two nodes that monitor each other, only one dials.
      if (nodeId < peer || !isMeasuredToo) messenger.ping(peer, {}).catch(() => undefined);
    }
    for (const peer of this.#watched) if (!measured.has(peer)) paths.unwatch(peer);
    this.#watched = measured;
  }

  /** Connects to one more of the replicas, and removes from `measured` those that must wait. Each node starts with a different one. */
  #pace(measured: Set<string>, nodes: readonly string[]): void {
    const { context, messenger } = this.#options;
    const due = [...measured].filter((peer) => !this.#watched.has(peer) && !messenger.isConnected(peer));
    const rank = nodes.filter((node) => node < context.nodeId).length;
    if (this.#isConnected && due.length > 0 && !this.#pacer.isPaused) this.#pacer.stagger(rank, nodes.length);
    this.#isConnected = due.length === 0 && [...measured].some((peer) => messenger.isConnected(peer));
    const next = this.#pacer.isPaused ? undefined : due.toSorted()[rank % due.length];
    for (const peer of due) if (peer !== next) measured.delete(peer);
    if (next !== undefined) this.#pacer.pause(messenger.ping(next, {}), nodes.length);
  }
}

function toEndpoint({ id, tags }: MemberView): Endpoint {
  return {
    nodeId: id,
    weight: capacityOf(tags),
    datacenter: tags[tagNames.datacenter] ?? '',
    rack: tags[tagNames.rack] ?? '',
  };
}
