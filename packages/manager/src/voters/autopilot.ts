/** Runs `manager.autopilot` at a node with `voters: { expect }`: observes the members' health, and makes the changes that the machine asks for. */
import { describeError, Driver, MachineCore, type MachineEffect, type TimerHandle } from '@cluster/core';
import type { NodeContext } from '../context.ts';
import { Deadline } from '../deadline.ts';
import { managerError } from '../errors.ts';
import { tagNames } from '../membership/node-info.ts';
import type { NodeMembership } from '../membership/node-membership.ts';
import type { MembershipComponent, MemberView } from '../membership/ports.ts';
import { controlTypeIds } from '../messaging/messages.ts';
import type { MessengerComponent } from '../messaging/ports.ts';
import type { LogStatus } from '../replication/ports.ts';
import type { Replicas } from '../replication/replicas.ts';
import { type AutopilotEvent, autopilotMachine } from './autopilot.machine.ts';
import { type Change, hasQuorum, nextChange, type Server } from './plan.ts';

export interface AutopilotOptions {
  readonly context: NodeContext;
  readonly membership: MembershipComponent;
  readonly messenger: MessengerComponent;
  readonly members: NodeMembership;
  readonly replicas: Replicas;
  /** Whether the node runs and is not about to leave. */
  readonly isOpen: () => boolean;
  readonly onBug: (error: unknown) => void;
}

const observeEveryMs = { leader: 250, other: 5000 };
const backoffMs = 250;
/** A spare that refused or did not respond is passed over for this long. */
const skipMs = 5000;
/** Longer than the heartbeat interval of a quiesced Raft group. */
const silentMsMin = 5000;
/** How long a spare must be up before it takes the vote of a healthy voter. */
const stableMs = 10_000;
const requestTimeoutMs = 2000;
/** The one byte of a request to a spare. The response is 1 if the node may be promoted. */
const requests = { ask: 0, withdraw: 1 } as const;

const isManaged = (member?: MemberView): boolean => member?.tags[tagNames.expectedVoters] !== undefined;

/** Tells a node that an operator removes it, so that it is not promoted again before its next start. */
export async function withdraw(
  messenger: MessengerComponent,
  membership: MembershipComponent,
  nodeId: string,
): Promise<void> {
  if (!isManaged(membership.members().find(({ id }) => id === nodeId))) return;
  const options = { timeoutMs: requestTimeoutMs, failFast: true };
  await messenger
    .request(nodeId, controlTypeIds.autopilot, Uint8Array.of(requests.withdraw), options)
    .catch(() => undefined);
}

export class Autopilot {
  readonly #options: AutopilotOptions;
  readonly #settings: NonNullable<NodeContext['config']['autopilot']>;
  readonly #core: MachineCore<typeof autopilotMachine>;
  readonly #driver: Driver<AutopilotEvent, MachineEffect<typeof autopilotMachine>>;
  /** Since when this leader has seen each node up, or down. */
  #since = new Map<string, { readonly isUp: boolean; readonly atMs: number }>();
  readonly #skippedUntilMs = new Map<string, number>();
  #leadingSinceMs: number | null = null;
  #dispatched = '';
  #isWithdrawn = false;
  #timer: TimerHandle | null = null;
  readonly #stopping = new AbortController();

  constructor(options: AutopilotOptions, settings: NonNullable<NodeContext['config']['autopilot']>) {
    this.#options = options;
    this.#settings = settings;
    const { context, isOpen, messenger, onBug, replicas } = options;
    const { clock, nodeId, tracer } = context;
    this.#core = new MachineCore(
      (context.machines?.autopilot as typeof autopilotMachine | undefined) ?? autopilotMachine,
      { backoffMs },
    );
    this.#driver = new Driver({
      node: nodeId,
      name: 'autopilot',
      core: this.#core,
      clock,
      tracer,
      view: () => ({ state: this.#core.state || 'standby' }),
      execute: ({ action, nodeId: id, reason }) => void this.#make({ action, nodeId: id, reason }),
      onBug,
    });
    messenger.handle(controlTypeIds.autopilot, ['node'], (bytes) => {
      this.#isWithdrawn ||= bytes[0] === requests.withdraw;
      const isEligible =
        isOpen() && !this.#isWithdrawn && replicas.openLog !== null && replicas.data === null;
      return Uint8Array.of(Number(isEligible));
    });
  }

  stop(): void {
    this.#stopping.abort();
    this.#timer?.cancel();
    this.#driver.stop();
  }

  /** Call it when the Raft group has changed. It also runs on a timer. */
  observe(): void {
    if (this.#stopping.signal.aborted) return;
    const { context, isOpen, replicas } = this.#options;
    const { clock, nodeId } = context;
    const status = replicas.data?.log.status();
    const isLeader = status?.role === 'leader' && status.isCutOff !== true && isOpen();
    this.#leadingSinceMs = isLeader ? (this.#leadingSinceMs ?? clock.nowMs()) : null;
    if (!isLeader) this.#since.clear();
    const servers = isLeader ? this.#servers(status) : [];
    const isCommitted = isLeader && status.membersIndex <= status.commitIndex;
    const event: AutopilotEvent = {
      type: 'OBSERVED',
      isLeader,
      hasQuorum: hasQuorum(servers),
      isStaging: servers.some(({ role }) => role === 'staged'),
      change: isCommitted ? nextChange(servers, this.#settings.expect, nodeId) : null,
    };
    this.#timer?.cancel();
    this.#timer = clock.setTimer(observeEveryMs[status?.role === 'leader' ? 'leader' : 'other'], () =>
      this.observe(),
    );
    // A new state has not seen the observation yet; an unchanged one would only fill the trace.
    for (let key; (key = `${this.#core.state} ${JSON.stringify(event)}`) !== this.#dispatched;) {
      this.#dispatched = key;
      this.#driver.dispatch(event);
    }
  }

  #servers({ followers = [], learners, staging = [], voters }: LogStatus): readonly Server[] {
    const { context, membership } = this.#options;
    const nowMs = context.clock.nowMs();
    const silentMsMax = Math.max(silentMsMin, 4 * Number(context.config.raft['heartbeatMs'] ?? 0));
    const members = new Map(membership.members().map((member) => [member.id, member]));
    const isSpare = (member: MemberView): boolean =>
      isManaged(member) &&
      !learners.includes(member.id) &&
      (this.#skippedUntilMs.get(member.id) ?? 0) <= nowMs;
    const ids = new Set([
      ...voters,
      ...staging,
      ...[...members.values()].filter(isSpare).map(({ id }) => id),
    ]);
    const before = this.#since;
    this.#since = new Map();
    return [...ids].toSorted().map((id): Server => {
      const member = members.get(id);
      const role = voters.includes(id) ? 'voter' : staging.includes(id) ? 'staged' : 'spare';
      const follower = followers.find((one) => one.nodeId === id);
      const silentMs = follower?.heardMsAgo ?? nowMs - (this.#leadingSinceMs ?? nowMs);
      // A member must also respond to Raft: it may still gossip after its log has failed.
      const isUp =
        id === context.nodeId ||
        (role === 'spare'
          ? member?.state === 'Alive'
          : member !== undefined && !['Dead', 'Left'].includes(member.state) && silentMs < silentMsMax);
      const known = before.get(id);
      const since = known?.isUp === isUp ? known : { isUp, atMs: nowMs };
      this.#since.set(id, since);
      const isLong = nowMs - since.atMs >= (isUp ? stableMs : this.#settings.replaceAfterMs);
      return {
        id,
        role,
        datacenter: member?.tags[tagNames.datacenter] ?? '',
        rack: member?.tags[tagNames.rack] ?? '',
        health: isUp ? (isLong ? 'stable' : 'up') : isLong ? 'failed' : 'down',
        isManaged: isManaged(member),
      };
    });
  }

  async #make({ action, nodeId, reason }: Change): Promise<void> {
    const { context, members, replicas } = this.#options;
    const { clock, config, logger } = context;
    let type: 'CHANGE_COMMITTED' | 'CHANGE_FAILED' = 'CHANGE_COMMITTED';
    try {
      await (action === 'promote' ? this.#confirmEligible(nodeId) : null);
      const { signal } = this.#stopping;
      const deadline = new Deadline(clock, config.attemptTimeoutMs, signal);
      const change = { nodeId, becomes: action === 'promote' ? 'staged' : 'removed', epoch: null } as const;
      // `serve` never forwards, so a former leader cannot act on its outdated plan.
      await replicas.requireData('autopilot').roster.serve(change, { timeoutMs: deadline.leftMs, signal });
      logger.log(
        reason === 'failed' ? 'warn' : 'info',
        action === 'promote' ? 'promoting a spare node to voter' : 'removed a voter',
        { nodeId, reason },
      );
    } catch (error) {
      type = 'CHANGE_FAILED';
      logger.log('debug', 'automatic voter change failed', { nodeId, action, error: describeError(error) });
    }
    const { voters = [nodeId], learners = [] } = replicas.data?.log.status() ?? {};
    const isRemoved = action === 'remove' && !voters.includes(nodeId) && !learners.includes(nodeId);
    if (isRemoved && !this.#stopping.signal.aborted && members.isGone(nodeId))
      void members.forget(nodeId).catch(() => undefined);
    this.#driver.dispatch({ type });
    this.observe();
  }

  /** Gossip only nominates a spare. The node itself confirms over the authenticated transport. */
  async #confirmEligible(nodeId: string): Promise<void> {
    const { context, messenger } = this.#options;
    const options = { timeoutMs: requestTimeoutMs, failFast: true };
    const response = await messenger
      .request(nodeId, controlTypeIds.autopilot, Uint8Array.of(requests.ask), options)
      .catch(() => null);
    const nowMs = context.clock.nowMs();
    for (const [id, untilMs] of this.#skippedUntilMs) if (untilMs <= nowMs) this.#skippedUntilMs.delete(id);
    if (response?.[0] === 1) return;
    this.#skippedUntilMs.set(nodeId, nowMs + skipMs);
    throw managerError('MANAGER_NO_ENDPOINT', `${nodeId} is not eligible as a voter.`);
  }
}
