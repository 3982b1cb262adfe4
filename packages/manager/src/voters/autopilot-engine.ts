/** Runs `manager.autopilot` on callback ports: tracks how long each node has been up or down, and makes the changes that the machine asks for. */
import {
  type Clock,
  type Done,
  Driver,
  MachineCore,
  type MachineEffect,
  type TimerHandle,
  type Tracer,
} from '@cluster/core';
import { type AutopilotEvent, autopilotMachine } from './autopilot.machine.ts';
import { type Change, hasQuorum, nextChange, type Server } from './plan.ts';

/** A node as the leader sees it at this moment. */
export type ObservedServer = Omit<Server, 'health' | 'isNewest'> & {
  readonly isUp: boolean;
  /** It has left, and another voter waits to leave. If it is down, it is replaced without waiting for `replaceAfterMs`. */
  readonly isOverdue?: boolean;
};

/** What the leader of the data group sees. */
export interface LeaderView {
  readonly term: number;
  /** The Raft configuration in effect is committed. */
  readonly isCommitted: boolean;
  readonly servers: readonly ObservedServer[];
}

/** What the autopilot needs of its node. */
export interface AutopilotPorts {
  readonly nodeId: string;
  readonly clock: Clock;
  readonly tracer?: Tracer | undefined;
  readonly expect: number;
  readonly replaceAfterMs: number;
  /** Scales all other intervals. Default 1000. */
  readonly secondMs?: number;
  /** Null unless this node leads. */
  readonly view: () => LeaderView | null;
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
  /** How long a surplus voter stays after an operator has added one, who may be about to remove another. */
  surplus: 10,
  /** A longer gap between two observations means that this process was paused. */
  gap: 2,
};

/** Automatic voter management at one node. */
export class AutopilotEngine {
  readonly #ports: AutopilotPorts;
  readonly #core: MachineCore<typeof autopilotMachine>;
  readonly #driver: Driver<AutopilotEvent, MachineEffect<typeof autopilotMachine>>;
  /** Since when this leader has seen each node up, or down. */
  #since = new Map<string, { readonly isUp: boolean; readonly atMs: number }>();
  readonly #skippedUntilMs = new Map<string, number>();
  #observed = { term: 0, atMs: 0 };
  #newest: string | null = null;
  #promoted: string | null = null;
  #keepsSurplusUntilMs = 0;
  #dispatched = '';
  #timer: TimerHandle | null = null;
  #isStopped = false;

  constructor(ports: AutopilotPorts) {
    this.#ports = ports;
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
    const servers = this.#withHealth(view);
    if (servers.some(({ id, role }) => role === 'staged' && id !== this.#promoted))
      this.#keepsSurplusUntilMs = clock.nowMs() + this.#ms('surplus');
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

  #withHealth(view: LeaderView | null): readonly Server[] {
    const { clock, replaceAfterMs } = this.#ports;
    const nowMs = clock.nowMs();
    // Only downtime that this leader has witnessed counts.
    const isContinuous = view?.term === this.#observed.term && nowMs - this.#observed.atMs < this.#ms('gap');
    const before = isContinuous ? this.#since : null;
    this.#observed = { term: view?.term ?? 0, atMs: nowMs };
    this.#since = new Map();
    for (const [id, untilMs] of this.#skippedUntilMs) if (untilMs <= nowMs) this.#skippedUntilMs.delete(id);
    this.#newest = view?.servers.find(({ role }) => role === 'staged')?.id ?? this.#newest;
    return (view?.servers ?? [])
      .filter(({ id, role }) => role !== 'spare' || !this.#skippedUntilMs.has(id))
      .toSorted((a, b) => (a.id < b.id ? -1 : 1))
      .map(({ isUp, isOverdue = false, ...observed }): Server => {
        const server = { ...observed, isNewest: observed.id === this.#newest };
        const known = before?.get(server.id);
        const since = known?.isUp === isUp ? known : { isUp, atMs: nowMs };
        this.#since.set(server.id, since);
        const forMs = nowMs - since.atMs;
        if (isUp) return { ...server, health: forMs >= this.#ms('stable') ? 'stable' : 'up' };
        return { ...server, health: isOverdue || forMs >= replaceAfterMs ? 'failed' : 'down' };
      });
  }

  #make(change: Change): void {
    const { clock, isEligible } = this.#ports;
    const finish = (isCommitted: boolean): void => {
      this.#driver.dispatch({ type: isCommitted ? 'CHANGE_COMMITTED' : 'CHANGE_FAILED' });
      this.observe();
    };
    if (change.action === 'remove') return this.#ports.change(change, ({ ok }) => finish(ok));
    const { term } = this.#observed;
    this.#promoted = change.nodeId;
    isEligible(change.nodeId, (outcome) => {
      const isWilling = outcome.ok && outcome.value;
      if (!isWilling) this.#skippedUntilMs.set(change.nodeId, clock.nowMs() + this.#ms('skip'));
      // In a later term, another leader may have changed the voters meanwhile.
      if (!isWilling || this.#isStopped || this.#ports.view()?.term !== term) finish(false);
      else this.#ports.change(change, ({ ok }) => finish(ok));
    });
  }

  #ms(interval: keyof typeof seconds): number {
    return seconds[interval] * (this.#ports.secondMs ?? 1000);
  }
}
