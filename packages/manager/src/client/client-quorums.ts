/**
 * Learns from the nodes why a client's calls fail. A call must not outlast its timeout for that, so the client asks while the calls to a
 * database make no progress, and an error uses the latest response.
 */
import type { Clock, TimerHandle } from '@cluster/core';
import { controlMessages } from '../network/messaging/control-messages.ts';
import { tryControl } from '../network/messaging/peer-support.ts';
import type { MessengerComponent } from '../network/messaging/ports.ts';
import { mayBeQuorumLoss, type QuorumLoss, withQuorumLoss } from '../replication/quorum-loss.ts';

export interface ClientQuorumsOptions {
  readonly clock: Clock;
  readonly messenger: Pick<MessengerComponent, 'request'>;
  /** The reachable ones first. */
  readonly nodes: () => readonly string[];
}

interface Calls {
  inFlight: number;
  /** When a call last succeeded, or began while there was no other. */
  progressMs: number;
  request: Promise<unknown> | null;
  askedMs: number;
  loss: QuorumLoss | null;
}

/** How long calls may make no progress before the nodes are asked. It is also the interval and the timeout of these requests. */
const stallMs = 500;
const freshMs = 4 * stallMs;
const askedMax = 3;

export class ClientQuorums {
  readonly #options: ClientQuorumsOptions;
  /** By Raft group; undefined is the default database. */
  readonly #calls = new Map<number | undefined, Calls>();
  #timer: TimerHandle | null = null;
  #isStopped = false;

  constructor(options: ClientQuorumsOptions) {
    this.#options = options;
  }

  /** The result of a call that has just started, or its explained error. */
  async during<T>(group: number | undefined, call: Promise<T>): Promise<T> {
    const calls = this.#began(group);
    try {
      const result = await call;
      calls.progressMs = this.#options.clock.nowMs();
      return result;
    } catch (error) {
      throw await this.#explain(error, group, calls);
    } finally {
      calls.inFlight--;
    }
  }

  #began(group: number | undefined): Calls {
    const { clock } = this.#options;
    let calls = this.#calls.get(group);
    if (calls === undefined) {
      calls = { inFlight: 0, progressMs: 0, request: null, askedMs: -Infinity, loss: null };
      this.#calls.set(group, calls);
    }
    if (calls.inFlight++ === 0) calls.progressMs = clock.nowMs();
    if (!this.#isStopped) this.#timer ??= clock.setTimer(stallMs, () => this.#poll());
    return calls;
  }

  /** The error, with the missing nodes if the database has no quorum. */
  async #explain(error: unknown, group: number | undefined, calls: Calls): Promise<unknown> {
    if (!mayBeQuorumLoss(error)) return error;
    const isFresh = this.#options.clock.nowMs() - calls.askedMs < freshMs;
    if (!isFresh) calls.loss = null;
    const request = this.#ask(group, calls);
    // A call that has found no connection fails before its timeout.
    if (!isFresh && /^TRANSPORT_(?!TIMEOUT)/.test(error.code)) await request;
    return calls.loss === null ? error : withQuorumLoss(error, calls.loss);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #poll(): void {
    const { clock } = this.#options;
    const busy = [...this.#calls].filter(([, { inFlight }]) => inFlight > 0);
    this.#timer = busy.length === 0 ? null : clock.setTimer(stallMs, () => this.#poll());
    for (const [group, calls] of busy)
      if (clock.nowMs() - calls.progressMs >= stallMs) void this.#ask(group, calls);
  }

  #ask(group: number | undefined, calls: Calls): Promise<unknown> | null {
    const { clock, messenger, nodes } = this.#options;
    if (this.#isStopped || calls.request !== null || clock.nowMs() - calls.askedMs < stallMs)
      return calls.request;
    const views: (QuorumLoss | null)[] = [];
    const ask = async (to: string): Promise<void> => {
      const call = { timeoutMs: stallMs, failFast: true };
      const reply = await tryControl(
        messenger,
        to,
        controlMessages.quorumLoss,
        { group: group ?? null },
        call,
      );
      // A node before 0.10 cannot tell.
      if (reply.type !== 'response') return;
      views.push(reply.value);
      // One node that sees a quorum refutes the others.
      calls.loss = views.includes(null) ? null : (views.find((one) => one?.isConfirmed) ?? reply.value);
      calls.askedMs = clock.nowMs();
    };
    return (calls.request = Promise.all(nodes().slice(0, askedMax).map(ask)).finally(() => {
      if (views.length === 0) calls.loss = null;
      calls.askedMs = clock.nowMs();
      calls.request = null;
    }));
  }
}
