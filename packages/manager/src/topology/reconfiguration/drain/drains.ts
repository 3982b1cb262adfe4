/** Starts, awaits and cancels drains from any node. The leader of the main group does the work, so a drain outlives its caller. */
import type { CallOptions, ClusterError } from '@cluster/core';
import { label } from '../../../base/config.ts';
import { Deadline } from '../../../base/deadline.ts';
import { asClusterError, managerError } from '../../../base/errors.ts';
import { handleControl, settled, unwrap } from '../../../network/messaging/control.ts';
import { controlMessages } from '../../../network/messaging/control-messages.ts';
import type { DrainList, DrainRequest } from '../../../network/messaging/drain-schemas.ts';
import { orThrow, tryControl } from '../../../network/messaging/peer-support.ts';
import { DrainLeader, type DrainLeaderOptions, drainRequestMs } from './drain-leader.ts';

/** A host that `removeNode()` is draining. */
export interface DrainStatus {
  readonly nodeId: string;
  /** The Raft groups of the shards that it has yet to leave. */
  readonly groups: readonly number[];
  /** Why it has not been removed yet. */
  readonly waitsFor: string;
}

const pollMs = 250;
const continues = {
  advice:
    'The drain continues. Repeat the call to keep waiting, see `cluster shards` for its moves, or cancel it with cancelDrain() or `cluster remove --cancel`.',
  stateChanged: true,
};

export class Drains {
  readonly #options: DrainLeaderOptions;
  readonly #leader: DrainLeader;

  constructor(options: DrainLeaderOptions) {
    this.#options = options;
    this.#leader = new DrainLeader(options);
    handleControl(options.messenger, controlMessages.drain, (request) =>
      settled(options.context.nodeId, () => this.#leader.serve(request)),
    );
  }

  stop(): void {
    this.#leader.stop();
  }

  /** Resolves once the node has left every shard and the main group. */
  async drain(nodeId: string, deadline: Deadline): Promise<void> {
    let { drains, members } = await this.#request({ nodeId, isDraining: true }, deadline);
    for (;;) {
      const drain = drains.find((one) => one.nodeId === nodeId);
      if (drain === undefined) break;
      await deadline.sleep(pollMs);
      ({ drains, members } = await this.#request(null, deadline.with(continues)).catch(
        (cause: ClusterError) => {
          if (cause.code !== 'MANAGER_CHANGE_UNFINISHED') throw cause;
          const problem = `The call timed out while ${nodeId} was draining: ${drain.waitsFor}.`;
          throw managerError('MANAGER_CHANGE_UNFINISHED', problem, { ...continues, cause });
        },
      ));
    }
    if (members.includes(nodeId))
      throw managerError('MANAGER_ROSTER_CHANGED', `The drain of ${nodeId} was cancelled.`, {
        advice: 'The node stays a host. Some of its replicas may have moved.',
        stateChanged: true,
      });
  }

  /** Whether a number of replicas is in effect, after a read barrier. It fails with the codes of a membership change. */
  async isPlaced(deadline: Deadline): Promise<boolean> {
    try {
      return (await this.#options.catalogue.confirmed(deadline)).replicas !== null;
    } catch (error) {
      this.#checkRunning();
      deadline.check('MANAGER_CHANGE_UNFINISHED', asClusterError(error));
      throw error;
    }
  }

  /** Resolves once no shard lists a node that has left the main group without a drain. */
  async awaitMoves(nodeId: string, deadline: Deadline): Promise<void> {
    for (; ; await deadline.sleep(pollMs)) {
      const reason = this.#leader.checks.checkReports(nodeId);
      if (reason === null) return;
      this.#checkRunning();
      if (deadline.signal?.aborted === true) throw deadline.error('MANAGER_CHANGE_UNFINISHED');
      if (deadline.leftMs <= 0)
        throw managerError('MANAGER_CHANGE_UNFINISHED', `${nodeId} has left the main group, but ${reason}.`, {
          advice: 'Keep it running, and repeat the call. `cluster shards` shows its moves.',
          stateChanged: true,
        });
    }
  }

  /** @returns whether the node is still a member of the main group. */
  async cancel(nodeId: string, deadline: Deadline): Promise<boolean> {
    for (;;) {
      const { drains, members } = await this.#request({ nodeId, isDraining: false }, deadline);
      if (drains.every((one) => one.nodeId !== nodeId)) return members.includes(nodeId);
      // It is too late, and the leader completes the removal.
      await deadline.sleep(pollMs);
    }
  }

  /** Never rejects. A gateway that reaches no leader knows of no drain. */
  async status({ signal, timeoutMs = drainRequestMs }: CallOptions): Promise<readonly DrainStatus[]> {
    const { catalogue, context, replicas } = this.#options;
    if (replicas.data !== null && catalogue.draining.length === 0) return [];
    try {
      const deadline = new Deadline(context.clock, timeoutMs, signal);
      return (await deadline.limit(this.#ask(null), 'MANAGER_NO_LEADER')).drains;
    } catch {
      return replicas.data === null
        ? []
        : this.#leader.describe(catalogue.draining, 'the leader of the main group does not respond');
    }
  }

  #checkRunning(): void {
    const { context, replicas } = this.#options;
    if (replicas.isStopped)
      throw managerError('MANAGER_STOPPED', `${context.nodeId} stopped during the membership change.`, {
        advice: 'The change may still complete. Retry it on another node.',
        retry: 'safe',
        stateChanged: true,
      });
  }

  async #request(request: DrainRequest, deadline: Deadline): Promise<DrainList> {
    // No member has such a name, and the leader may refuse to decode it.
    if (request !== null && !label.safeParse(request.nodeId).success) return { members: [], drains: [] };
    for (let last: ClusterError | undefined; ; await deadline.sleep(pollMs)) {
      this.#checkRunning();
      deadline.check('MANAGER_CHANGE_UNFINISHED', last);
      try {
        return await deadline.limit(this.#ask(request), 'MANAGER_CHANGE_UNFINISHED');
      } catch (error) {
        last = asClusterError(error);
        if (last.code === 'MANAGER_CHANGE_UNFINISHED' || last.fault === 'bug') throw last;
      }
    }
  }

  async #ask(request: DrainRequest): Promise<DrainList> {
    const { context, messenger, replicas } = this.#options;
    const leaderId = replicas.dataLocator.report().leaderId ?? (await replicas.dataLocator.findLeader());
    if (leaderId === null)
      throw managerError('MANAGER_NO_LEADER', 'This node does not know the current leader.');
    if (leaderId === context.nodeId) return this.#leader.serve(request);
    const call = { timeoutMs: drainRequestMs + 1000, failFast: true };
    const reply = await tryControl(messenger, leaderId, controlMessages.drain, request, call);
    return unwrap(orThrow(reply));
  }
}
