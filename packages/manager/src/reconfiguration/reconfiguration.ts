/** `addNode` and `removeNode`: membership changes that span the Raft groups, the quorum roster, the certificates and the gossip pool. */
import type { CallOptions } from '@cluster/core';
import type { NodeBootstrap } from '../bootstrap/node-bootstrap.ts';
import type { NodeContext } from '../context.ts';
import type { RevocationsComponent } from '../coordination/ports.ts';
import { Deadline } from '../deadline.ts';
import { asClusterError, controlStoreMissing, managerError } from '../errors.ts';
import type { NodeMembership } from '../membership/node-membership.ts';
import type { MembershipComponent } from '../membership/ports.ts';
import { controlTypeIds } from '../messaging/messages.ts';
import type { MessengerComponent } from '../messaging/ports.ts';
import type { QuorumComponent } from '../quorum/ports.ts';
import type { Replicas } from '../replication/replicas.ts';
import { decodeRosterRequest, encodeRosterAnswer } from '../replication/roster-wire.ts';
import { withdraw } from '../voters/autopilot.ts';

export interface ReconfigurationOptions {
  readonly context: NodeContext;
  readonly messenger: MessengerComponent;
  readonly bootstrap: Pick<NodeBootstrap, 'awaits'>;
  readonly members: NodeMembership;
  readonly membership: MembershipComponent;
  readonly replicas: Replicas;
  readonly quorum: QuorumComponent | null;
  readonly revocations?: RevocationsComponent | null | undefined;
}

export class Reconfiguration {
  readonly #options: ReconfigurationOptions;

  constructor(options: ReconfigurationOptions) {
    this.#options = options;
    options.messenger.handle(controlTypeIds.roster, ['node'], (bytes, { signal }) =>
      this.#serve(bytes, signal),
    );
  }

  async add(nodeId: string, options: CallOptions & { readonly voter?: boolean }): Promise<void> {
    const { quorum, replicas } = this.#options;
    const { voter = true } = options;
    const deadline = this.#deadline(options);
    await replicas.requireData('addNode').roster.add(nodeId, voter, deadline);
    await quorum?.roster.add(nodeId, voter, deadline);
  }

  async remove(nodeId: string, options: CallOptions & { readonly bar?: boolean }): Promise<void> {
    const { bootstrap, members, membership, messenger, quorum, replicas, revocations } = this.#options;
    if (bootstrap.awaits(nodeId) && options.bar !== true) return members.forget(nodeId);
    const deadline = this.#deadline(options);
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
    if (options.bar === true)
      await (revocations ?? controlStoreMissing('removeNode')).change(`node/${nodeId}`, true, deadline);
    if (isGone) await members.forget(nodeId);
  }

  /** Makes a change that another node has forwarded to this one as the leader. An error is returned in the response. */
  async #serve(bytes: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    const { context, quorum, replicas } = this.#options;
    try {
      const { log, change } = decodeRosterRequest(bytes);
      const roster = (log === 'data' ? replicas.data : quorum)?.roster;
      if (!roster)
        throw managerError('MANAGER_NOT_VOTER', `This node is not a member of the ${log} Raft group.`);
      await roster.serve(change, { timeoutMs: context.config.attemptTimeoutMs, signal });
      return encodeRosterAnswer(null);
    } catch (error) {
      return encodeRosterAnswer(asClusterError(error));
    }
  }

  #deadline({ signal, timeoutMs }: CallOptions): Deadline {
    const { clock, config } = this.#options.context;
    return new Deadline(clock, timeoutMs ?? config.rosterTimeoutMs, signal);
  }
}
