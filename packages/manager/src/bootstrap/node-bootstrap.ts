/** Bootstrap at a running node: joins a cluster, and delays calls until the node knows which Raft log it uses. */
import { Deadline } from '../deadline.ts';
import type { JoinRequest, NodeMembership } from '../membership/node-membership.ts';
import type { MessengerComponent } from '../messaging/ports.ts';
import type { Replicas } from '../replication/replicas.ts';
import type { LogChoice } from './log-choice.ts';
import { chooseLog, type NodeLogOptions, twoLogs } from './node-log.ts';

export interface NodeBootstrapOptions extends Pick<
  NodeLogOptions,
  'context' | 'coordination' | 'dispatcher' | 'membership' | 'ownLogs'
> {
  readonly messenger: MessengerComponent;
  readonly members: NodeMembership;
  readonly replicas: Replicas;
  /** The node is about to discard its empty Raft log. */
  readonly onDiscard: () => void;
}

export class NodeBootstrap {
  readonly #options: NodeBootstrapOptions;
  /** Null if the membership has no tags. */
  readonly #choice: LogChoice | null;
  /** All addresses in `join` belong to this node. */
  #isAlone = false;
  /** This node has tried to join while it knew no other node. */
  #hasJoined = false;
  #hasReachedLog = false;

  constructor(options: NodeBootstrapOptions) {
    this.#options = options;
    const { membership, replicas } = options;
    this.#choice =
      membership.setTag === undefined
        ? null
        : chooseLog({
            ...options,
            log: () => replicas.openLog,
            hasJoined: () => this.#hasJoined,
            isAlone: () => this.#isAlone,
            onGivenUp: () => {
              this.#hasReachedLog = false;
              options.onDiscard();
            },
            onChange: () => replicas.refresh(),
          });
  }

  start(): void {
    this.#choice?.start();
  }

  stop(): void {
    this.#choice?.stop();
  }

  /** The members or the local Raft log have changed. */
  reconsider(): void {
    this.#choice?.look();
  }

  connectionsChanged(): void {
    if (!this.#hasReachedLog) this.#choice?.look();
  }

  /** All addresses in `join` belong to this node. */
  foundNobody(): void {
    this.#isAlone = true;
    this.#choice?.look();
  }

  /** The nodes that advertise the Raft log of this cluster. */
  get advertisedVoters(): readonly string[] {
    return this.#choice?.holders ?? [];
  }

  /** Members with a different log ID; null if the membership cannot tell. */
  get foreignMembers(): readonly string[] | null {
    return this.#choice?.foreignMembers ?? null;
  }

  async join(request: JoinRequest): Promise<number> {
    const { context, members } = this.#options;
    const { joinTimeoutMs, voters = [] } = context.config;
    if (members.othersAlive().length === 0) this.#hasJoined = true;
    // The first gossip that the others receive must carry the current claim.
    this.#choice?.look();
    const answered = await members.join(request);
    this.#choice?.look();
    await this.decided(new Deadline(context.clock, joinTimeoutMs, request.signal));
    // Configured voters share one Raft log, whatever its ID is.
    await this.#until(
      () => this.#choice?.hasNamesOf((id) => !voters.includes(id)) !== false,
      new Deadline(context.clock, joinTimeoutMs / 2, request.signal),
    );
    const foreignMembers = this.foreignMembers ?? [];
    if (foreignMembers.length > 0) throw twoLogs(foreignMembers);
    return answered;
  }

  /** Whether this node knows which Raft log it uses and, as a gateway, has reached one of its voters. */
  get isDecided(): boolean {
    if (this.#choice?.isDecided === false) return false;
    this.#hasReachedLog ||= this.#canReachLog();
    return this.#hasReachedLog;
  }

  /** Waits for `isDecided`, or until the deadline expires. */
  decided(deadline: Deadline): Promise<void> {
    return this.#until(() => this.isDecided, deadline);
  }

  #canReachLog(): boolean {
    const { context, messenger, replicas } = this.#options;
    // Configured voters may be down for a long time, and queries then fail immediately.
    if (replicas.data !== null || context.config.voters !== undefined) return true;
    const voters = replicas.voters();
    return voters.length === 0 || voters.some((id) => messenger.isConnected(id));
  }

  async #until(isKnown: () => boolean, deadline: Deadline): Promise<void> {
    while (!isKnown() && deadline.leftMs > 0 && deadline.signal?.aborted !== true)
      await deadline.sleep(deadline.leftMs, (wake) => this.#choice?.onLook(wake) ?? (() => undefined));
  }
}
