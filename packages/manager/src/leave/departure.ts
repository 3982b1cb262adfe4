/** Wires graceful leave to a running node: this node's own leave, and the permits that it grants as the leader. */
import { toPromise } from '@cluster/core';
import { complete, onAbort, withStandardNames } from '@cluster/core/support';
import type { KnownVoters } from '../membership/known-voters.ts';
import { tagNames } from '../membership/node-info.ts';
import { handleControl } from '../messaging/control.ts';
import { controlMessages } from '../messaging/control-messages.ts';
import { orThrow, tryControl } from '../messaging/peer-support.ts';
import { marginOf, upcomingSetsOf, weakestOf } from '../replication/fault-tolerance.ts';
import type { VoterReports } from '../replication/voter-reports.ts';
import { GracefulLeave } from './graceful-leave.ts';
import { LeavePermits } from './leave-permits.ts';
import { leaveSteps, type LeavingNode } from './leave-steps.ts';
import { leaveTimings } from './leave.machine.ts';

export interface DepartureOptions extends LeavingNode {
  readonly knownVoters: KnownVoters;
  readonly reports: VoterReports;
  readonly onBug: (error: unknown) => void;
}

const barrierMs = 1000;

export class Departure {
  readonly #options: DepartureOptions;
  readonly #permits: LeavePermits;
  readonly #leave: GracefulLeave;

  constructor(options: DepartureOptions) {
    this.#options = options;
    const { context, messenger, onBug, replicas, reports } = options;
    const { clock, config, nodeId, tracer } = context;
    const status = () => replicas.mainLog?.status() ?? null;
    const shared = { nodeId, clock, tracer, timings: leaveTimings, status, onBug };
    this.#permits = new LeavePermits({
      ...shared,
      boots: () => this.#boots(),
      // The leader knows by itself which voters respond.
      voterSets: () => [...reports.voterSets(() => true), ...upcomingSetsOf(reports.placement)],
    });
    this.#leave = new GracefulLeave({
      ...shared,
      leaveQuorumWaitMs: withStandardNames(config).leaveQuorumWaitMs ?? 0,
      isHost: () => reports.placement?.hosts.includes(nodeId) === true,
      requestPermit: (leaderId, timeoutMs, done) =>
        void complete(() => this.#request(leaderId, timeoutMs), done),
    });
    handleControl(messenger, controlMessages.departure, async (_request, { from }) => ({
      obstacle: await this.#decide(from),
    }));
    // A sole voter elects itself while its log opens, before any listener exists.
    this.#permits.refresh();
    replicas.openLog?.onEvent(() => void this.#permits.refresh());
    replicas.onChange(() => void this.#permits.refresh());
  }

  /** Why this node cannot leave yet. Null unless it is waiting for the leader's permit. */
  get obstacle(): string | null {
    return this.#leave.obstacle;
  }

  /** At the leader: whether a voter is waiting to leave, because too few others would remain. */
  get isBlocking(): boolean {
    return this.#permits.isBlocking;
  }

  /**
   * Waits for the leader's permit, and then calls `enterLeaving`, which leads to {@link Departure.drain}.
   * @param signal cancels all waiting for permits, but not the leave.
   */
  async leave(signal: AbortSignal | undefined, enterLeaving: () => Promise<void>): Promise<void> {
    if (!withStandardNames(this.#options.context.config).leaveQuorumWaitMs) return enterLeaving();
    const cleared = new Promise<void>((resolve) => this.#leave.awaitPermit(resolve));
    const stopListening = onAbort(signal, () => this.#leave.waive());
    try {
      await cleared;
      await enterLeaving();
    } finally {
      stopListening();
    }
  }

  drain(): Promise<void> {
    this.#warnOfQuorumLoss();
    return toPromise((done) => this.#leave.drain(leaveSteps(this.#options), done));
  }

  stop(): void {
    this.#leave.stop();
    this.#permits.stop();
  }

  #warnOfQuorumLoss(): void {
    const { context, knownVoters, reports } = this.#options;
    const sets = reports.voterSets();
    const set = weakestOf(sets, [context.nodeId]);
    const isCause = marginOf(weakestOf(sets)) >= 0 && marginOf(set, [context.nodeId]) < 0;
    if (isCause && knownVoters.all().length > 1)
      context.logger.log('warn', 'this leave costs the quorum: writes stop until a voter returns', {
        group: set.group,
        voters: set.voters,
        remaining: set.available.filter((id) => id !== context.nodeId),
      });
  }

  async #request(leaderId: string, timeoutMs: number): Promise<string | null> {
    const { context, messenger } = this.#options;
    if (leaderId === context.nodeId) return this.#decide(leaderId);
    const options = { timeoutMs, failFast: true };
    const reply = await tryControl(messenger, leaderId, controlMessages.departure, undefined, options);
    return orThrow(reply).obstacle;
  }

  #decide(nodeId: string): Promise<string | null> {
    // A quiesced leader rarely hears from its followers. The barrier wakes the group, so that the retry sees who is up.
    this.#options.replicas.mainLog?.barrier({ timeoutMs: barrierMs }).catch(() => undefined);
    return new Promise((resolve) => this.#permits.request(nodeId, resolve));
  }

  #boots(): Record<string, string> {
    const alive = this.#options.membership.members().filter(({ state }) => state === 'Alive');
    return Object.fromEntries(alive.map(({ id, tags }) => [id, tags[tagNames.boot] ?? '']));
  }
}
