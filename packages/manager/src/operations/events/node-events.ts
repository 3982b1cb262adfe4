/** Reports what happens at a node: as events to the application, and as metrics and log lines to operators. */
import { type ClusterError, EventHub } from '@cluster/core';
import { type FailoverNews, watchFailovers } from '@cluster/leases/support';
import type { CoordinationPort } from '../../replication/coordination/ports.ts';
import type { BalancerPort } from '../../data/queries/ports.ts';
import type { QuorumComponent } from '../../replication/quorum/ports.ts';
import type { LogPort, LogChange } from '../../replication/ports.ts';
import type { MembershipChange, MembershipPort } from '../../network/membership/ports.ts';
import { managerError } from '../../base/errors.ts';
import type { ManagerMetrics } from '../../base/metrics.ts';
import type { Leadership } from '../../replication/leadership/leadership.ts';
import { toNodeInfo } from '../../network/membership/node-info.ts';
import type { ClusterEvent } from '../../base/types.ts';
import type { NodeContext } from '../../base/context.ts';

/** An event without its time. */
type News = ClusterEvent extends infer Event
  ? Event extends ClusterEvent
    ? Omit<Event, 'at'>
    : never
  : never;

interface EventSources {
  readonly balancer: BalancerPort;
  readonly membership: MembershipPort;
  readonly coordination: CoordinationPort | null;
  readonly quorum: QuorumComponent | null;
}

const divergenceLogIntervalMs = 60_000;

export class NodeEvents {
  readonly hub: EventHub<ClusterEvent>;
  readonly #context: NodeContext;
  readonly #metrics: ManagerMetrics;
  readonly #leadership: Leadership;
  #hasResigned = false;
  #divergenceLoggedMs = -Infinity;

  constructor(context: NodeContext, metrics: ManagerMetrics, leadership: Leadership) {
    this.#context = context;
    this.#metrics = metrics;
    this.#leadership = leadership;
    this.hub = new EventHub({
      capacity: context.config.eventQueue,
      logger: context.logger,
      onOverflow: (dropped) => this.#now({ type: 'Overflow', dropped }),
    });
  }

  publish(news: News): void {
    this.hub.publish(this.#now(news));
  }

  /** Publishes the events of these components. */
  watch({ balancer, coordination, membership, quorum }: EventSources): void {
    membership.metadata.onChange((change) => this.publish({ type: 'MetadataChanged', ...change }));
    balancer.onEvent((change) => this.publish(change));
    quorum?.onEvent((change) => this.publish(change));
    if (coordination)
      watchFailovers(coordination.coordination.records, (news) => this.#failover(news), this.#context.logger);
  }

  memberChanged({ type, member }: MembershipChange): void {
    if (type === 'Overflow') this.publish({ type, dropped: 1 });
    else if (member !== null)
      this.publish({ type, node: toNodeInfo(member, member.state, this.#context.wallClock.nowMs()) });
  }

  /** @param isFailover whether a change of the leader counts as a failover. */
  logChanged(change: LogChange, isFailover: boolean): void {
    const { logger } = this.#context;
    switch (change.type) {
      case 'LeaderChanged':
      case 'RoleChanged':
        if (this.#hasResigned) return;
        if (change.type === 'RoleChanged') this.#metrics.add('role_changes');
        else {
          if (isFailover) this.#metrics.add('failover_events');
          if (change.leaderId !== null) this.#metrics.add('leader_elections');
        }
        return this.#leadershipChanged(change);
      case 'Failed':
        this.#metrics.add('log_failures');
        logger.log('error', change.error.line);
        return this.#leadershipChanged({ type: 'LogFailed', error: change.error });
      case 'MembersChanged': {
        const { voters, learners, index: epoch } = change;
        return this.publish({ type: 'RosterChanged', voters, learners, epoch });
      }
      case 'StorageReplaced':
      case 'StorageTakenIn':
      case 'StrangerHeard':
        return this.publish(change);
      case 'LeftOut':
      case 'Replaced':
      case 'SnapshotTaken':
      case 'SnapshotInstalled':
      case 'SnapshotFailed':
      case 'StateCorrupt':
      case 'StateRepaired':
      case 'LogRepaired':
        // These appear in the log messages and metrics of Raft. `integrity-watch.ts` reports corruption.
        return;
      case 'Overflow':
        this.publish({ type: 'Overflow', dropped: 1 });
    }
  }

  /** Publishes that this node is not the leader and knows none, because it is about to discard its Raft log. */
  noLeader(log: LogPort | null): void {
    if (log === null) return;
    const { role, leaderId, term } = log.status();
    if (role !== 'follower') this.#leadershipChanged({ type: 'RoleChanged', role: 'follower', term });
    if (leaderId !== null) this.#leadershipChanged({ type: 'LeaderChanged', leaderId: null, term });
  }

  /**
   * Tells the application immediately that this node is no longer the leader, although its Raft log may lead until it is
   * closed. No later change of leader or role is published.
   */
  resign(log: LogPort | null): void {
    if (this.#hasResigned) return;
    this.#hasResigned = true;
    this.noLeader(log);
    this.#leadership.close();
  }

  /** @returns the error with which the node fails. */
  nameLost(cause: ClusterError): ClusterError {
    const { logger, nodeId } = this.#context;
    const message = `Another process has started with the name and certificate of ${nodeId}.`;
    const error =
      cause.code === 'MANAGER_NAME_LOST' ? cause : managerError('MANAGER_NAME_LOST', message, { cause });
    logger.log('error', error.line);
    this.publish({ type: 'NameLost', error });
    return error;
  }

  transactionSettled(transactionId: string, participant: string, outcome: 'committed' | 'aborted'): void {
    this.#metrics.add('transaction_recoveries');
    this.publish({ type: 'TransactionSettled', transactionId, participant, outcome });
  }

  /** Diverged replicas notice it with almost every write, so the log output is rate-limited. */
  copyDiffers(problem: string): void {
    const { clock, logger } = this.#context;
    const error = managerError('MANAGER_COPY_DIFFERS', `${problem}.`);
    if (clock.nowMs() - this.#divergenceLoggedMs >= divergenceLogIntervalMs) {
      this.#divergenceLoggedMs = clock.nowMs();
      logger.log('error', error.line);
    }
    this.#metrics.add('copies_differ');
    this.publish({ type: 'CopyDiffers', error });
  }

  #failover(news: FailoverNews): void {
    if (news.type === 'FailoverCompleted' && !news.planned) this.#metrics.add('failover_events');
    this.publish(news);
  }

  #leadershipChanged(news: Extract<News, { type: 'LeaderChanged' | 'RoleChanged' | 'LogFailed' }>): void {
    const event = this.#now(news);
    this.#leadership.publish(event);
    this.hub.publish(event);
  }

  #now<N extends News>(news: N): Extract<ClusterEvent, { readonly type: N['type'] }> {
    return { ...news, at: this.#context.wallClock.nowMs() } as never;
  }
}
