/**
 * Flow control for this member's user events.
 *
 * Serf's protocol stamps each event with a Lamport time, and receivers discard an event that is more than `eventBuffer` times behind their
 * clock. So the head of a large burst would be overtaken by its tail, and the events of a member that has not yet learned the pool's clock
 * would look old. The outbox holds events back, unstamped, until gossip has room for them and the clock is known.
 */
import type { TimerHandle } from '@cluster/core';
import { Fifo } from '@cluster/core/support';
import { eventsBusy } from '../errors.ts';
import type { EventMessage } from '../serf/messages.ts';
import type { EngineContext } from './engine-context.ts';

export type OutgoingEvent = Omit<EventMessage, 'type' | 'lTime'>;

export interface OutboxPorts {
  /** Stamps, delivers and gossips the event. */
  send(event: OutgoingEvent): void;
  /** The number of events in the gossip queue, including those relayed for other members. */
  gossiping(): number;
  /** How often the last own event has been transmitted; undefined if it is not in the gossip queue. Earlier ones go before it. */
  lastTransmits(): number | undefined;
  isAlone(): boolean;
  /** Whether a join is about to supply the pool's Lamport clock. */
  awaitsClock(): boolean;
}

/** The share of `eventBuffer` that may be in the gossip queue. The rest is headroom for relays that lag behind. */
const windowShare = 0.25;

export class EventOutbox {
  readonly #context: EngineContext;
  readonly #ports: OutboxPorts;
  readonly #waiting = new Fifo<OutgoingEvent>();
  /** Runs for one gossip period at a time, while events are sent or waiting. */
  #timer: TimerHandle | null = null;
  /** Events that may still be sent in this period. The queue depth alone will not do: sends from a listener reach the queue later. */
  #allowance = 0;
  /** The pool may be unreachable, so events wait for its clock only until then. */
  #holdUntilMs: number | null = null;
  #drainTimer: TimerHandle | null = null;

  constructor(context: EngineContext, ports: OutboxPorts) {
    this.#context = context;
    this.#ports = ports;
  }

  /** @throws ClusterError `SWIM_EVENTS_BUSY` */
  add(event: OutgoingEvent): void {
    const { config, limitedLogger } = this.#context;
    if (this.#waiting.size >= config.serf.broadcastsMax) throw eventsBusy(config.serf.broadcastsMax);
    this.push(event);
    if (this.#waiting.size >= this.#window)
      limitedLogger.log('warn', 'user events are sent faster than gossip spreads them: queueing');
  }

  /** Like `add`, without the limit. */
  push(event: OutgoingEvent): void {
    this.#waiting.push(event);
    if (this.#timer === null) this.#startPeriod();
    this.#flush();
  }

  /** Calls back once all own events have been gossiped, or after the timeout. @param done gets whether each was transmitted at least once. */
  drain(timeoutMs: number, done: (isSent: boolean) => void): void {
    const { config, ports } = this.#context;
    if (this.#ports.isAlone() && !this.#ports.awaitsClock()) {
      // Only this member can get them.
      this.#allowance = this.#waiting.size;
      this.#flush();
      return done(true);
    }
    const transmits = this.#waiting.size > 0 ? 0 : this.#ports.lastTransmits();
    if (transmits === undefined || timeoutMs === 0) return done(transmits !== 0);
    const waitMs = Math.min(timeoutMs, config.gossipPeriodMs);
    this.#drainTimer = ports.clock.setTimer(waitMs, () => this.drain(timeoutMs - waitMs, done));
  }

  /** Discards the waiting events. */
  close(): void {
    this.#drainTimer?.cancel();
    this.#timer?.cancel();
    this.#timer = null;
    const count = this.#waiting.size;
    if (count > 0)
      this.#context.logger.log('warn', 'discarding user events that were not sent yet', { count });
    this.#waiting.clear();
  }

  get #window(): number {
    return Math.floor(this.#context.config.serf.eventBuffer * windowShare);
  }

  #startPeriod(): void {
    const { config, ports } = this.#context;
    // At least one, so that the traffic of other members cannot starve this one.
    this.#allowance = Math.max(1, this.#window - this.#ports.gossiping());
    this.#timer = ports.clock.setTimer(config.gossipPeriodMs, () => {
      this.#timer = null;
      if (this.#waiting.size === 0) return;
      this.#startPeriod();
      this.#flush();
    });
  }

  #flush(): void {
    const { config, ports } = this.#context;
    if (this.#ports.awaitsClock()) {
      this.#holdUntilMs ??= ports.clock.nowMs() + config.streamTimeoutMs;
      if (ports.clock.nowMs() < this.#holdUntilMs) return;
    } else this.#holdUntilMs = null;
    while (this.#allowance > 0 && this.#waiting.size > 0) {
      this.#allowance--;
      this.#ports.send(this.#waiting.shift() as OutgoingEvent);
    }
  }
}
