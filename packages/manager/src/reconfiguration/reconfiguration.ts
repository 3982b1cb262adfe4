/** `addNode` and `removeNode`: membership changes that span the Raft groups, the quorum roster, the certificates and the gossip pool. */
import type { CallOptions, ClusterError } from '@cluster/core';
import type { NodeBootstrap } from '../bootstrap/node-bootstrap.ts';
import type { NodeContext } from '../context.ts';
import type { RevocationsComponent } from '../coordination/ports.ts';
import { Deadline } from '../deadline.ts';
import { controlStoreMissing, managerError } from '../errors.ts';
import type { NodeMembership } from '../membership/node-membership.ts';
import type { MembershipComponent } from '../membership/ports.ts';
import { handleControl, orFailure } from '../messaging/control.ts';
import { controlMessages } from '../messaging/control-messages.ts';
import type { MessengerComponent } from '../messaging/ports.ts';
import type { QuorumComponent } from '../quorum/ports.ts';
import type { Replicas } from '../replication/replicas.ts';
import type { NodeChange, RosterRequest } from '../messaging/control-schemas.ts';
import { withdraw } from '../voters/autopilot.ts';
import { forwardToVoter, serveGateways } from './gateway-forwarding.ts';
import { whileProgressing } from './while-progressing.ts';

export interface ReconfigurationOptions {
  readonly context: NodeContext;
  readonly messenger: MessengerComponent;
  readonly bootstrap: Pick<NodeBootstrap, 'awaits'>;
  readonly members: NodeMembership;
  readonly membership: MembershipComponent;
  readonly replicas: Replicas;
  readonly quorum: QuorumComponent | null;
  readonly revocations?: RevocationsComponent | null | undefined;
  /** Describes the snapshots that a node is being sent, with their progress; empty if there are none. */
  readonly snapshotsTo: (nodeId: string) => Promise<string>;
}

type RemoveOptions = CallOptions & { readonly bar?: boolean; readonly mustExist?: boolean };

const removedMax = 1024;
/** How many names an error lists. */
const namedMax = 20;

function unknownNode(nodeId: string, known: ReadonlySet<string>): ClusterError {
  const names = [...known].toSorted().slice(0, namedMax).join(', ') + (known.size > namedMax ? ', …' : '');
  return managerError('MANAGER_NODE_UNKNOWN', `Unknown node ${nodeId}: the cluster has ${names}.`);
}

export class Reconfiguration {
  readonly #options: ReconfigurationOptions;
  /** Names that were removed through this node, so that a repeated `removeNode` is not taken for a typo. */
  readonly #removed = new Set<string>();

  constructor(options: ReconfigurationOptions) {
    this.#options = options;
    handleControl(options.messenger, controlMessages.roster, (request, { signal }) =>
      orFailure(() => this.#serve(request, signal)),
    );
    serveGateways(options.messenger, async (change, call) => {
      options.replicas.requireData(change.call);
      await this.#apply(change, this.#deadline(call));
    });
  }

  add(nodeId: string, { voter = true, ...call }: CallOptions & { readonly voter?: boolean }): Promise<void> {
    const attempt = (): Promise<void> =>
      this.#change({ call: 'addNode', nodeId, voter }, this.#deadline(call));
    if (call.timeoutMs !== undefined) return attempt();
    // A node that was removed meanwhile gets no snapshot, and must not be added again.
    const isLearner = (): boolean =>
      this.#options.replicas.data?.log.status().learners.includes(nodeId) ?? true;
    return whileProgressing(attempt, async () => (isLearner() ? this.#options.snapshotsTo(nodeId) : null));
  }

  async remove(nodeId: string, options: RemoveOptions): Promise<void> {
    const { bootstrap, members } = this.#options;
    const { bar = false } = options;
    const mustExist = options.mustExist === true && !this.#removed.has(nodeId);
    if (bootstrap.awaits(nodeId) && !bar) await members.forget(nodeId);
    else await this.#change({ call: 'removeNode', nodeId, bar, mustExist }, this.#deadline(options));
    if (this.#removed.size === removedMax) this.#removed.clear();
    this.#removed.add(nodeId);
  }

  async #change(change: NodeChange, deadline: Deadline): Promise<void> {
    const { context, members, messenger, replicas } = this.#options;
    const voters = (): readonly string[] =>
      replicas.voters().filter((id) => id !== context.nodeId && !members.isGone(id));
    const isForwarded =
      replicas.data === null &&
      replicas.failure === null &&
      (await forwardToVoter(messenger, voters, change, deadline));
    if (!isForwarded) await this.#apply(change, deadline);
  }

  async #apply(change: NodeChange, deadline: Deadline): Promise<void> {
    if (change.call === 'removeNode') return this.#remove(change, deadline);
    const { quorum, replicas } = this.#options;
    await replicas.requireData('addNode').roster.add(change.nodeId, change.voter, deadline);
    await quorum?.roster.add(change.nodeId, change.voter, deadline);
  }

  async #remove(
    { nodeId, bar, mustExist }: Extract<NodeChange, { call: 'removeNode' }>,
    deadline: Deadline,
  ): Promise<void> {
    const { context, members, membership, messenger, quorum, replicas, revocations } = this.#options;
    const known = this.#knownNames();
    if (!known.has(nodeId) && !this.#removed.has(nodeId)) {
      if (mustExist) throw unknownNode(nodeId, known);
      context.logger.log('warn', 'removeNode: unknown node', { node: nodeId });
    }
    const isGone = members.isGone(nodeId);
    const voters = replicas.voters();
    // A gateway only has to forget the node, unless it is a voter of a Raft group that is still running.
    const votesElsewhere =
      voters.includes(nodeId) && voters.some((id) => id !== nodeId && !members.isGone(id));
    if (replicas.data !== null || !isGone || votesElsewhere) {
      const { roster } = replicas.requireData('removeNode');
      if (!isGone) await withdraw(messenger, membership, nodeId);
      // The node leaves the quorum roster before it loses its vote in the data group.
      await quorum?.roster.remove(nodeId, deadline);
      await roster.remove(nodeId, deadline);
    }
    if (bar)
      await (revocations ?? controlStoreMissing('removeNode')).change(`node/${nodeId}`, true, deadline);
    if (isGone) await members.forget(nodeId);
  }

  /** Every name in the member list, the Raft configuration and the quorum roster. */
  #knownNames(): ReadonlySet<string> {
    const { members, quorum, replicas } = this.#options;
    return new Set([
      ...members.nodes().map(({ id }) => id),
      ...replicas.voters(),
      ...(replicas.data?.log.status().learners ?? []),
      ...(quorum?.view.missing ?? []),
    ]);
  }

  /** Makes a change that another node has forwarded to this one as the leader. */
  async #serve({ log, change }: RosterRequest, signal: AbortSignal): Promise<void> {
    const { context, quorum, replicas } = this.#options;
    const roster = (log === 'data' ? replicas.data : quorum)?.roster;
    if (!roster)
      throw managerError('MANAGER_NOT_VOTER', `This node is not a member of the ${log} Raft group.`);
    await roster.serve(change, { timeoutMs: context.config.attemptTimeoutMs, signal });
  }

  #deadline({ signal, timeoutMs }: CallOptions): Deadline {
    const { clock, config } = this.#options.context;
    return new Deadline(clock, timeoutMs ?? config.rosterTimeoutMs, signal);
  }
}
