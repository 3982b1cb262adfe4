/**
 * Runs `manager.autopilot` on callback ports: tracks how long each node has been up or down, and makes the changes that the machine asks
 * for.
 */
import {
  type Clock,
  type ClusterError,
  type Done,
  Driver,
  type Logger,
  MachineCore,
  type MachineEffect,
  type TimerHandle,
  type Tracer,
} from '@cluster/core';
import { type AutopilotEvent, autopilotMachine } from './autopilot.machine.ts';
import { type Backlog, CatchUp } from './catch-up.ts';
import { Downtimes, type Liveness } from './downtimes.ts';
import { type Change, hasQuorum, nextChange, type Server } from './plan.ts';

/** A node as the leader sees it at this moment. */
export type ObservedServer = Omit<Server, 'health' | 'isNewest' | 'isStalled' | 'failures'> &
  Liveness & {
    /** For a staged learner that has responded in this term. */
    readonly backlog?: Backlog | undefined;
    /**
     * It has left while another voter waits to leave, or is staged with the Raft log of a different cluster. If it is down, it is replaced
     * without waiting for `replaceAfterMs`.
     */
    readonly isOverdue?: boolean;
  };

/** What the leader of the main group sees. */
export interface LeaderView {
  readonly term: number;
  /** The Raft configuration in effect is committed. */
  readonly isCommitted: boolean;
  /** An `addNode` or a `removeNode` is in progress: a voter does not vote in every Raft group yet, or is being drained. */
  readonly isChanging?: boolean;
  readonly servers: readonly ObservedServer[];
}

/** What the autopilot needs of its node. */
export interface AutopilotPorts {
  readonly nodeId: string;
  readonly clock: Clock;
  readonly tracer?: Tracer | undefined;
  readonly logger?: Logger | undefined;
  readonly expect: number;
  readonly replaceAfterMs: number;
  /** Scales all other intervals. Default 1000. */
  readonly secondMs?: number;
  /** Null unless this node leads. */
  readonly view: () => LeaderView | null;
  /** The voters, staged learners and hosts. Null unless this node follows a leader. */
  readonly followerView: () => readonly Liveness[] | null;
  /** Asks a spare whether it may be promoted. Gossip only nominates it. */
  readonly isEligible: (nodeId: string, done: Done<boolean>) => void;
  /** Fails unless this node still leads: a former leader must not act on its outdated plan. */
  readonly change: (change: Change, done: Done<void>) => void;
  readonly onBug: (error: unknown) => void;
  /** For simulations with a planted bug. */
  readonly planted?: { readonly machine?: typeof autopilotMachine; readonly plan?: typeof nextChange };
}

const seconds = {
  observeAsLeader: 0.25,
  observe: 5,
  backoff: 0.25,
  /** A spare that refused or did not respond is passed over for this long. */
  skip: 5,
  /** How long a spare must be up before it takes the vote of a healthy voter. */
  stable: 10,
  /** How long a surplus voter stays after `addNode` has returned, because the operator may be about to remove another. */
  surplus: 10,
  /** A learner is stalled after `replaceAfterMs` without progress, within these bounds. */
  stallMin: 10,
  stallMax: 60,
  /** How long a new leader waits for the response of a member that was down before. */
  confirm: 1,
  /** A longer gap between two observations means that this process was paused. */
  gap: 2,
  /** Changes fail briefly whenever nodes start or stop. Only when they have failed for this long is a warning logged. */
  warn: 30,
};

/** Automatic voter management at one node. */
export class AutopilotEngine {
  readonly #ports: AutopilotPorts;
  readonly #core: MachineCore<typeof autopilotMachine>;
  readonly #driver: Driver<AutopilotEvent, MachineEffect<typeof autopilotMachine>>;
  /** Since when this leader has seen each node up. */
  #upSinceMs = new Map<string, number>();
  readonly #downtimes = new Downtimes();
  readonly #catchUp: CatchUp;
  readonly #skippedUntilMs = new Map<string, number>();
  #observed = { term: 0, atMs: 0, hasLeader: false };
  /** How long this node has led without an election or a pause. */
  #ledMs = 0;
  #newest: string | null = null;
  #promoted: string | null = null;
  /** The voters at the last observation as leader. */
  #voters: readonly string[] = [];
  #keepsSurplusUntilMs = 0;
  /** The current run of failed changes. */
  #failing: { readonly sinceMs: number; readonly lastMs: number } | null = null;
  #dispatched = '';
  #timer: TimerHandle | null = null;
  #isStopped = false;

  constructor(ports: AutopilotPorts) {
    this.#ports = ports;
    this.#catchUp = new CatchUp(
      Math.min(Math.max(ports.replaceAfterMs, this.#ms('stallMin')), this.#ms('stallMax')),
    );
    this.#core = new MachineCore(ports.planted?.machine ?? autopilotMachine, {
      backoffMs: this.#ms('backoff'),
    });
    this.#driver = new Driver({
      node: ports.nodeId,
      name: 'autopilot',
      completions: { CHANGE_COMMITTED: [['promote', 'remove']], CHANGE_FAILED: [['promote', 'remove']] },
      core: this.#core,
      clock: ports.clock,
      tracer: ports.tracer,
      logger: ports.logger,
      view: () => ({ state: this.#core.state || 'standby' }),
      execute: ({ action, nodeId, reason }) => this.#make({ action, nodeId, reason }),
      onBug: ports.onBug,
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#driver.stop();
  }

  /** Call it at the start and when the Raft group has changed. It also runs on a timer. */
  observe(): void {
    if (this.#isStopped) return;
    const { clock, expect, nodeId, planted } = this.#ports;
    const view = this.#ports.view();
    this.#advanceTimers(view);
    const servers = this.#withHealth(view);
    this.#watchSurplus(view);
    const change = view?.isCommitted === true ? (planted?.plan ?? nextChange)(servers, expect, nodeId) : null;
    const event: AutopilotEvent = {
      type: 'OBSERVED',
      isLeader: view !== null,
      hasQuorum: hasQuorum(servers),
      isStaging: servers.some(({ role }) => role === 'staged'),
      change: change?.reason === 'surplus' && clock.nowMs() < this.#keepsSurplusUntilMs ? null : change,
    };
    this.#timer?.cancel();
    this.#timer = clock.setTimer(this.#ms(view === null ? 'observe' : 'observeAsLeader'), () =>
      this.observe(),
    );
    // A new state has not seen the observation yet. An unchanged one would only fill the trace.
    for (let key; (key = `${this.#core.state} ${JSON.stringify(event)}`) !== this.#dispatched;) {
      this.#dispatched = key;
      this.#driver.dispatch(event);
    }
  }

  /** Only a surplus from this leader's own promotion is removed immediately. A new leader cannot tell who has added a voter. */
  #watchSurplus(view: LeaderView | null): void {
    const voters = (view?.servers ?? []).flatMap(({ id, role }) => (role === 'voter' ? id : []));
    const added = voters.filter((id) => !this.#voters.includes(id));
    const nowMs = this.#ports.clock.nowMs();
    const isOfOperator = added.some((id) => id !== this.#promoted) || nowMs < this.#keepsSurplusUntilMs;
    if (voters.length <= this.#ports.expect) this.#keepsSurplusUntilMs = 0;
    else if (isOfOperator && (added.length > 0 || view?.isChanging === true))
      this.#keepsSurplusUntilMs = nowMs + this.#ms('surplus');
    if (added.some((id) => id === this.#promoted)) this.#promoted = null;
    this.#voters = voters;
  }

  #advanceTimers(view: LeaderView | null): void {
    const nowMs = this.#ports.clock.nowMs();
    const { atMs, hasLeader, term } = this.#observed;
    const nodes = view?.servers ?? this.#ports.followerView();
    const wasPaused = nowMs - atMs >= this.#ms('gap') + (term === 0 ? this.#ms('observe') : 0);
    const elapsedMs = hasLeader && !wasPaused ? nowMs - atMs : 0;
    const hasLed = view?.term === term && !wasPaused;
    this.#observed = { term: view?.term ?? 0, atMs: nowMs, hasLeader: nodes !== null };
    this.#ledMs = hasLed ? this.#ledMs + elapsedMs : 0;
    if (!hasLed) this.#upSinceMs.clear();
    if (nodes !== null) this.#downtimes.update(nodes, elapsedMs, hasLed);
    if (view !== null) this.#catchUp.update(view.servers, view.term, hasLed ? elapsedMs : 0);
  }

  #withHealth(view: LeaderView | null): readonly Server[] {
    const nowMs = this.#ports.clock.nowMs();
    for (const [id, untilMs] of this.#skippedUntilMs) if (untilMs <= nowMs) this.#skippedUntilMs.delete(id);
    this.#newest = view?.servers.find(({ role }) => role === 'staged')?.id ?? this.#newest;
    const servers = (view?.servers ?? [])
      .filter(({ id, role }) => role !== 'spare' || !this.#skippedUntilMs.has(id))
      .toSorted((a, b) => (a.id < b.id ? -1 : 1));
    this.#upSinceMs = new Map(
      servers.filter(({ isUp }) => isUp).map(({ id }) => [id, this.#upSinceMs.get(id) ?? nowMs]),
    );
    return servers.map((server) => ({
      ...server,
      health: this.#healthOf(server, nowMs),
      isNewest: server.id === this.#newest,
      isStalled: this.#catchUp.isStalled(server.id),
      failures: this.#catchUp.failuresOf(server.id),
    }));
  }

  #healthOf({ id, isOverdue = false }: ObservedServer, nowMs: number): Server['health'] {
    const { replaceAfterMs } = this.#ports;
    const downMs = this.#downtimes.of(id);
    const upSinceMs = this.#upSinceMs.get(id);
    if (downMs === undefined) return nowMs - (upSinceMs ?? nowMs) >= this.#ms('stable') ? 'stable' : 'up';
    const isConfirmed = this.#ledMs >= Math.min(replaceAfterMs, this.#ms('confirm'));
    return (isOverdue && upSinceMs === undefined) || (isConfirmed && downMs >= replaceAfterMs)
      ? 'failed'
      : 'down';
  }

  #make(change: Change): void {
    const { clock, isEligible } = this.#ports;
    const beganMs = clock.nowMs();
    const fail = (why: string, error?: ClusterError): void => {
      const reason = `cannot ${change.reason === 'host' ? 'add the host' : change.action} ${change.nodeId}: ${why}`;
      const warns = this.#noteFailure(beganMs) >= this.#ms('warn');
      this.#driver.dispatchWith({ type: 'CHANGE_FAILED' }, { nodeId: change.nodeId, reason, error, warns });
      this.observe();
    };
    const finish: Done<void> = (outcome) => {
      if (!outcome.ok) return fail('the change was not committed', outcome.error);
      this.#failing = null;
      this.#driver.dispatch({ type: 'CHANGE_COMMITTED' });
      this.observe();
    };
    if (change.action === 'remove') return this.#ports.change(change, finish);
    const { term } = this.#observed;
    if (change.reason !== 'host') this.#promoted = change.nodeId;
    isEligible(change.nodeId, (outcome) => {
      const isWilling = outcome.ok && outcome.value;
      if (!isWilling) {
        this.#skippedUntilMs.set(change.nodeId, clock.nowMs() + this.#ms('skip'));
        this.#promoted = null;
      }
      if (!outcome.ok) return fail('it does not respond', outcome.error);
      if (!isWilling) return fail('it is not eligible');
      // In a later term, another leader may have changed the voters meanwhile.
      if (this.#isStopped || this.#ports.view()?.term !== term) fail('this node no longer leads');
      else this.#ports.change(change, finish);
    });
  }

  /** @returns for how long changes have kept failing. */
  #noteFailure(beganMs: number): number {
    const lastMs = this.#ports.clock.nowMs();
    const run = this.#failing;
    const sinceMs = run !== null && beganMs - run.lastMs < this.#ms('warn') ? run.sinceMs : beganMs;
    this.#failing = { sinceMs, lastMs };
    return lastMs - sinceMs;
  }

  #ms(interval: keyof typeof seconds): number {
    return seconds[interval] * (this.#ports.secondMs ?? 1000);
  }
}
