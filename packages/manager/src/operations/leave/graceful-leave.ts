/** Runs `leave.machine.ts`: executes its effects through callback ports, so that the simulator runs the same code. */
import {
  type Clock,
  type Done,
  Driver,
  MachineCore,
  type MachineEffect,
  type Outcome,
  type Tracer,
} from '@cluster/core';
import type { LogStatus } from '../../replication/ports.ts';
import { type LeaveEvent, leaveMachine, type LeaveTimings } from './leave.machine.ts';

/** The work of one leave, in this order. */
export interface LeaveSteps {
  /** The time that remains of the leave timeout. */
  readonly leftMs: () => number;
  readonly drainSessions: (done: Done<void>) => void;
  readonly transferLeadership: (done: Done<void>) => void;
  readonly finishCalls: (done: Done<void>) => void;
  readonly releaseLease: (done: Done<void>) => void;
  readonly announce: (done: Done<void>) => void;
}

/** Ports and settings of {@link GracefulLeave}. */
export interface GracefulLeaveOptions {
  readonly nodeId: string;
  readonly clock: Clock;
  readonly tracer: Tracer | undefined;
  readonly timings: LeaveTimings;
  /** How long the node may wait for permits, in total. */
  readonly leaveQuorumWaitMs: number;
  /** The main Raft group. Null if this node is not a member. */
  readonly status: () => Pick<LogStatus, 'voters' | 'leaderId' | 'isCutOff'> | null;
  /** Whether this node may have replicas of placed shards, for which it needs a permit even as a learner of the main group. */
  readonly isHost?: () => boolean;
  /** Whether gossip knows a node as running. */
  readonly isUp?: (nodeId: string) => boolean;
  /** Whether to request a permit or, after this denial, another one. Default: true. */
  readonly isWorthWaiting?: (denial: string | null) => boolean;
  /** Announces the wait, and begins to migrate the sessions. */
  readonly beginLeave?: () => void;
  /** Yields the reason for a denial, or null for a permit. */
  readonly requestPermit: (leaderId: string, timeoutMs: number, done: Done<string | null>) => void;
  readonly onBug: (error: unknown) => void;
  /** A machine with an injected bug, for testing the invariant checkers. */
  readonly machine?: typeof leaveMachine | undefined;
}

type LeaveEffect = MachineEffect<typeof leaveMachine>;

const completions = {
  drainSessions: 'SESSIONS_DRAINED',
  transferLeadership: 'LEADERSHIP_TRANSFERRED',
  finishCalls: 'CALLS_FINISHED',
  releaseLease: 'LEASE_RELEASED',
  announce: 'ANNOUNCED',
} as const;

const noLeader = 'there is no leader';

const isStep = (type: string): type is keyof typeof completions => type in completions;

/** The graceful leave of one node. */
export class GracefulLeave {
  readonly #options: GracefulLeaveOptions;
  readonly #core: MachineCore<typeof leaveMachine>;
  readonly #driver: Driver<LeaveEvent, LeaveEffect>;
  readonly #onCleared: (() => void)[] = [];
  #drain: { readonly steps: LeaveSteps; readonly done: Done<void>; readonly waitMs: number } | null = null;
  #outcome: Outcome<void> = { ok: true, value: undefined };
  #requestedMs: number | null = null;

  constructor(options: GracefulLeaveOptions) {
    this.#options = options;
    const { nodeId, clock, tracer, timings, onBug, machine = leaveMachine } = options;
    this.#core = new MachineCore(machine, timings);
    this.#driver = new Driver({
      node: nodeId,
      name: 'leave',
      completions: {
        PERMITTED: ['requestPermit'],
        DENIED: ['requestPermit'],
        SESSIONS_DRAINED: ['drainSessions'],
        LEADERSHIP_TRANSFERRED: ['transferLeadership'],
        CALLS_FINISHED: ['finishCalls'],
        LEASE_RELEASED: ['releaseLease'],
        ANNOUNCED: ['announce'],
        STEP_FAILED: [['drainSessions', 'transferLeadership', 'finishCalls', 'releaseLease', 'announce']],
      },
      core: this.#core,
      clock,
      tracer,
      view: () => ({ leave: this.#core.state || 'serving' }),
      explain: (_step, reason) => ({
        reason: this.obstacle === null ? reason : `${reason}: ${this.obstacle}`,
      }),
      execute: (effect) => this.#execute(effect),
      onBug,
    });
  }

  /** Why the node cannot leave yet. Null unless it is waiting for a permit. */
  get obstacle(): string | null {
    return this.#core.state.startsWith('awaitingPermit') ? (this.#core.view['reason'] as string) : null;
  }

  /** Whether the node leaves with a valid permit, as opposed to without one. */
  get isPermitted(): boolean {
    return this.#core.view['permit'] === 'valid';
  }

  /** Calls `cleared` when the leader permits the leave, when waiting is pointless, or after `leaveQuorumWaitMs`. */
  awaitPermit(cleared: () => void): void {
    const { clock, leaveQuorumWaitMs } = this.#options;
    const isWaiting = this.#requestedMs === null || this.obstacle !== null;
    if (leaveQuorumWaitMs === 0 || this.#drain !== null || !isWaiting) return cleared();
    this.#onCleared.push(cleared);
    this.#requestedMs ??= clock.nowMs();
    this.#driver.dispatch({ type: 'LEAVE_REQUESTED', waitMs: leaveQuorumWaitMs });
  }

  /** Leaves without waiting for a permit any longer. */
  waive(): void {
    this.#driver.dispatch({ type: 'WAIVED' });
  }

  /** Runs the steps. Call it once, after `awaitPermit` has completed. */
  drain(steps: LeaveSteps, done: Done<void>): void {
    const nowMs = this.#options.clock.nowMs();
    this.#drain = {
      steps,
      done,
      waitMs: this.#options.leaveQuorumWaitMs - (nowMs - (this.#requestedMs ?? nowMs)),
    };
    this.#driver.dispatch({ type: 'DRAIN_REQUESTED' });
  }

  /** Releases the callers of `awaitPermit`. A drain in progress never completes. */
  stop(): void {
    this.#driver.stop();
    this.#reportCleared();
  }

  #execute({ type }: LeaveEffect): void {
    if (type === 'beginLeave') return this.#options.beginLeave?.();
    if (type === 'requestPermit') return this.#requestPermit();
    if (type === 'reportCleared') return this.#reportCleared();
    if (this.#drain === null) return;
    const { steps, done, waitMs } = this.#drain;
    if (type === 'reportLeft') return done(this.#outcome);
    if (!isStep(type)) return;
    steps[type]((outcome) => {
      this.#outcome = outcome;
      if (!outcome.ok)
        return this.#driver.dispatchWith(
          { type: 'STEP_FAILED' },
          { reason: `${type} failed`, error: outcome.error },
        );
      const event = completions[type];
      if (event !== 'CALLS_FINISHED') return this.#driver.dispatch({ type: event });
      this.#driver.dispatch({ type: event, waitMs: Math.max(0, Math.min(waitMs, steps.leftMs())) });
    });
  }

  #reportCleared(): void {
    for (const cleared of this.#onCleared.splice(0)) cleared();
  }

  #requestPermit(): void {
    const { nodeId, clock, timings, status, requestPermit, isHost, isUp = () => false } = this.#options;
    const { voters = [], leaderId = null, isCutOff = false } = status() ?? {};
    // With fewer than three voters, the quorum never survives a stop.
    if (voters.includes(nodeId) ? voters.length < 3 : isHost?.() !== true) return this.waive();
    const { isWorthWaiting = () => true } = this.#options;
    const isLeaderless = leaderId === null || isCutOff;
    if (!isWorthWaiting(isLeaderless ? noLeader : null)) return this.waive();
    if (isLeaderless) {
      // Placed shards have quorums of their own, which a slow election of the main group does not make less worth protecting.
      const mayElect = isHost?.() === true && 2 * voters.filter(isUp).length > voters.length;
      return this.#driver.dispatch(
        mayElect ? { type: 'DENIED', reason: noLeader } : { type: 'LEADER_MISSING' },
      );
    }
    const sentMs = clock.nowMs();
    requestPermit(leaderId, timings.retryMs, (outcome) => {
      // After a process pause, a stale response can be handled before its timeout fires.
      const isInTime = outcome.ok && clock.nowMs() - sentMs <= timings.retryMs;
      const reason = isInTime ? outcome.value : 'the leader did not respond';
      if (reason !== null && !isWorthWaiting(reason)) return this.waive();
      this.#driver.dispatch(reason === null ? { type: 'PERMITTED' } : { type: 'DENIED', reason });
    });
  }
}
