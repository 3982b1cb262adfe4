/** Membership at a running node: connects gossip with the transport, and provides the member list. */
import type { ClusterError } from '@cluster/core';
import type { ManagerMetrics } from '../base/metrics.ts';
import type { NodeContext } from '../context.ts';
import type { Dispatcher } from '../messaging/dispatcher.ts';
import type { MessengerComponent } from '../messaging/ports.ts';
import type { NodeInfo } from '../types.ts';
import { Introductions, orderlyEnds } from './introductions.ts';
import { join } from './join.ts';
import { isManager, toNodeInfo } from './node-info.ts';
import { PartitionWatch } from './partition-watch.ts';
import type { MembershipPort } from './ports.ts';
import { RemovedMembers } from './removed-members.ts';

export interface JoinRequest {
  readonly seeds: readonly string[];
  readonly signal: AbortSignal | undefined;
}

export interface NodeMembershipOptions {
  readonly context: NodeContext;
  readonly membership: MembershipPort;
  readonly messenger: MessengerComponent;
  readonly dispatcher: Dispatcher;
  readonly metrics: ManagerMetrics;
  readonly isOpen: () => boolean;
  readonly isJoining: () => boolean;
  /** Another process has taken the name of this node. */
  readonly onNameLost: (refusal: ClusterError) => void;
}

export class NodeMembership {
  readonly #options: NodeMembershipOptions;
  readonly #removed: RemovedMembers;
  readonly #introductions: Introductions;

  constructor(options: NodeMembershipOptions) {
    this.#options = options;
    const { context, isOpen, membership, messenger, metrics, onNameLost } = options;
    const others = (): readonly string[] => this.othersAlive();
    this.#removed = new RemovedMembers({ membership, messenger, others });
    this.#introductions = new Introductions({ membership, messenger, others, onNameLost });
    const partitions = context.config.quorum === undefined ? new PartitionWatch() : null;
    membership.onEvent((change) => {
      this.#introductions.membersChanged();
      if (partitions?.update(change, () => membership.members())) metrics.add('partition_detections');
    });
    messenger.onPeer(({ up, peer, reason }) => {
      if (up) return;
      if (isOpen()) this.#introductions.connectionLost(peer, reason);
      // The connections of a killed process end immediately. All nodes then probe it concurrently, and confirm its failure sooner.
      if (!orderlyEnds.has(reason)) membership.probeNext(peer);
    });
    this.#serveMetadata();
  }

  /** Whether this node runs, and is not about to leave. */
  get isOpen(): boolean {
    return this.#options.isOpen();
  }

  /** All known members, this node included. */
  nodes(): readonly NodeInfo[] {
    const { context, isJoining, membership } = this.#options;
    const nowMs = context.wallClock.nowMs();
    return membership
      .members()
      .map((member) =>
        toNodeInfo(member, member.id === context.nodeId && isJoining() ? 'Joining' : member.state, nowMs),
      );
  }

  /** The other managers that are alive. */
  othersAlive(): readonly string[] {
    const { context, membership } = this.#options;
    return membership
      .members()
      .filter((member) => member.id !== context.nodeId && member.state === 'Alive' && isManager(member))
      .map(({ id }) => id);
  }

  /** Whether the node is known to be dead or to have left. */
  isGone(nodeId: string): boolean {
    const state = this.#options.membership.members().find(({ id }) => id === nodeId)?.state;
    return state === 'Dead' || state === 'Left';
  }

  /** Removes a node that is gone from the member list of every node. If it is a seed, they no longer redial it. */
  forget(nodeId: string): Promise<void> {
    return this.#removed.forget(nodeId);
  }

  /** As `forget`, but only from the member lists, or only from the seeds that are redialed. */
  drop(nodeId: string, from: 'members' | 'seeds'): Promise<void> {
    return this.#removed.drop(nodeId, from);
  }

  /** Calls the listener when an operator, at any node, has removed a node that is gone. */
  onForgotten(listener: (nodeId: string) => void): void {
    this.#removed.onForgotten(listener);
  }

  /** Joins the gossip pool. Resolves to the number of seeds that answered, once the cluster knows the current address of this node. */
  async join(request: JoinRequest, onRound?: () => void): Promise<number> {
    const { context, membership, messenger } = this.#options;
    const { joinTimeoutMs: timeoutMs, joinRetryMs: retryMs, voters: replicas = [] } = context.config;
    const answered = await join({
      clock: context.clock,
      membership,
      messenger,
      replicas,
      timeoutMs,
      retryMs,
      onRound,
      ...request,
    });
    await this.#introductions.settled();
    return answered;
  }

  /** `MetadataSync` returns the metadata of this node over mTLS, so the response is authenticated, unlike gossip. */
  #serveMetadata(): void {
    const {
      context: { nodeId },
      dispatcher,
      membership: { metadata },
    } = this.#options;
    let version = 0;
    metadata.onChange((change) => {
      if (change.nodeId === nodeId) version++;
    });
    dispatcher.setBuiltIn('MetadataSync', () => ({
      kind: 'MetadataSync',
      nodeId,
      version,
      entries: Object.fromEntries(metadata.entries(nodeId)),
    }));
  }
}
