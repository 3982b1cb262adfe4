/** Periodic work besides probing: gossip rounds, push/pull, and attempts to reach dead members again. */
import type { Sink } from '@cluster/core';
import type { CheckpointOf } from '@cluster/core/support';
import { EarlySync } from './early-sync.ts';
import type { SwimEffect } from './effects.ts';
import type { Exchanges } from './exchanges.ts';
import type { Gossip } from './gossip.ts';
import type { MemberRow } from './member-table.ts';
import type { Membership } from './membership.ts';
import type { CoreContext } from './core-context.ts';
import { checksumVersion } from './prober.ts';
import { pushPullPeriodMs, reconnectChance } from './scaling.ts';
import { protocolMax } from './versions.ts';

type Out = Sink<SwimEffect>;
type TimerName = 'gossip' | 'pushPull' | 'reconnect';

export class Schedule {
  readonly #context: CoreContext;
  readonly #members: Membership;
  readonly #gossip: Gossip;
  readonly #exchanges: Exchanges;
  readonly #earlySync = new EarlySync();
  /** When gossip rounds paused because nothing was queued; null while they run. */
  #pausedSinceMs: number | null = null;

  constructor(context: CoreContext, members: Membership, gossip: Gossip, exchanges: Exchanges) {
    this.#context = context;
    this.#members = members;
    this.#gossip = gossip;
    this.#exchanges = exchanges;
  }

  /** Starts each timer at a random moment of its period, so that members that start together do not act together. */
  start(out: Out): void {
    this.#pausedSinceMs = null;
    this.#earlySync.reset(this.#known);
    for (const timer of ['gossip', 'pushPull', 'reconnect'] as const)
      this.#arm(timer, this.#context.prng.float() * this.#periodMs(timer), out);
  }

  /** Brings the next push/pull forward, because gossip may have missed members. */
  syncEarly(out: Out): void {
    this.#arm('pushPull', Math.min(this.#earlySync.start(this.#known), this.#periodMs('pushPull')), out);
  }

  /** Called after each input. */
  checkGrowth(out: Out): void {
    if (this.#earlySync.isDue(this.#known)) this.syncEarly(out);
  }

  stop(out: Out): void {
    this.#pausedSinceMs = null;
    for (const timer of ['gossip', 'pushPull', 'reconnect']) out.emit({ type: 'cancelTimer', timer });
  }

  /** @returns whether the timer is one of these. */
  fire(timer: string, nowMs: number, out: Out): boolean {
    switch (timer) {
      case 'gossip':
        this.gossipNow(nowMs, out);
        if (this.#gossip.queued === 0) {
          this.#pausedSinceMs = nowMs;
          return true;
        }
        break;
      case 'pushPull':
        this.#pushPull(out);
        this.#arm(timer, this.#earlySync.next(this.#known, this.#periodMs(timer)), out);
        return true;
      case 'reconnect':
        this.#reconnect(out);
        break;
      default:
        return false;
    }
    this.#arm(timer, this.#periodMs(timer), out);
    return true;
  }

  /** Resumes paused gossip rounds on their original schedule when a broadcast is queued. Called after each input. */
  resumeGossip(nowMs: number, out: Out): void {
    if (this.#pausedSinceMs === null || this.#gossip.queued === 0) return;
    const periodMs = this.#periodMs('gossip');
    const missed = Math.floor((nowMs - this.#pausedSinceMs) / periodMs);
    const nextMs = this.#pausedSinceMs + (missed + 1) * periodMs;
    this.#pausedSinceMs = null;
    this.#arm('gossip', nextMs - nowMs, out);
  }

  checkpoint() {
    return { restsSinceMs: this.#pausedSinceMs, earlySync: this.#earlySync.checkpoint() };
  }

  restore({ restsSinceMs, earlySync }: CheckpointOf<Schedule>): void {
    this.#earlySync.restore(earlySync);
    this.#pausedSinceMs = restsSinceMs;
  }

  /** Sends gossip to a few members. Recently dead members are included: they may be alive, and can then refute. */
  gossipNow(nowMs: number, out: Out): void {
    if (this.#gossip.queued === 0) return;
    const { gossipFanout, gossipToTheDeadMs } = this.#context.options.config;
    const getsGossip = ({ state, stateChangedMs }: MemberRow): boolean =>
      state === 'dead' ? nowMs - stateChangedMs <= gossipToTheDeadMs : state !== 'left';
    for (const name of this.#sample(gossipFanout, getsGossip)) {
      const row = this.#members.row(name);
      this.#gossip.send(row.address, [], protocolMax(row) >= checksumVersion, out);
    }
  }

  /** Starts a push/pull before it is due. */
  pushPullNow(out: Out): void {
    if (this.#context.options.config.pushPullPeriodMs > 0) this.#pushPull(out);
  }

  get #known(): number {
    return this.#members.order.names.length;
  }

  #pushPull(out: Out): void {
    for (const name of this.#sample(1, ({ state }) => state === 'alive'))
      this.#exchanges.start(this.#members.row(name).address, 'sync', out);
  }

  #reconnect(out: Out): void {
    const { prng } = this.#context;
    const { counts, forgotten } = this.#members;
    const gone = counts.dead + forgotten.size;
    if (gone === 0 || !prng.chance(reconnectChance(gone, counts.alive))) return;
    if (forgotten.size > 0 && prng.below(gone) >= counts.dead) {
      const address = forgotten.pickAddress(prng);
      if (address !== undefined) this.#exchanges.start(address, 'sync', out);
      return;
    }
    for (const name of this.#sample(1, ({ state }) => state === 'dead'))
      this.#exchanges.start(this.#members.row(name).address, 'sync', out);
  }

  #sample(count: number, passes: (row: MemberRow) => boolean): string[] {
    return this.#members.order.sample(count, (name) => passes(this.#members.row(name)), this.#context.prng);
  }

  #arm(timer: TimerName, delayMs: number, out: Out): void {
    if (this.#periodMs(timer) > 0) out.emit({ type: 'setTimer', timer, delayMs });
  }

  #periodMs(timer: TimerName): number {
    const { config } = this.#context.options;
    switch (timer) {
      case 'gossip':
        return config.gossipPeriodMs;
      case 'pushPull':
        return pushPullPeriodMs(config.pushPullPeriodMs, this.#members.size);
      case 'reconnect':
        return config.reconnectPeriodMs;
    }
  }
}
