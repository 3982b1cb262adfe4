/**
 * A node that routes queries polls every replica once a second for its applied index and query rate. Query responses
 * also carry the applied index, but only from replicas that receive queries. Without queries there are no heartbeats, so
 * an idle cluster stays idle.
 */
import type { Clock, TimerHandle } from '@cluster/core';
import { CancellableClock } from '@cluster/core/support';
import type { MessengerComponent } from '../../../network/messaging/ports.ts';
import { controlMessages } from '../../../network/messaging/control-messages.ts';
import type { Heartbeat } from '../../../network/messaging/control-schemas.ts';
import { orThrow, tryControl } from '../../../network/messaging/peer-support.ts';

const intervalMs = 1000;
/** A node that has sent a heartbeat within this time is not asked. */
const freshMs = 0.9 * intervalMs;

export interface HeartbeatsOptions {
  readonly nodeId: string;
  readonly clock: Clock;
  readonly messenger: Pick<MessengerComponent, 'request' | 'isConnected'>;
  readonly replicas: () => readonly string[];
  /** Returns the current heartbeat of this node. */
  readonly read: () => Heartbeat;
  /** Called with every heartbeat, that of this node included. */
  readonly onHeartbeat: (from: string, heartbeat: Heartbeat) => void;
}

export class Heartbeats {
  readonly #options: HeartbeatsOptions;
  readonly #timers: CancellableClock;
  /** When to poll each node again. A node without an entry is due. */
  readonly #nextMs = new Map<string, number>();
  #timer: TimerHandle | null = null;
  #isUsed = false;

  constructor(options: HeartbeatsOptions) {
    this.#options = options;
    this.#timers = new CancellableClock(options.clock);
  }

  /** To be called for every query that this node routes. */
  routed(): void {
    this.#isUsed = true;
    if (this.#timer === null) this.#beat();
  }

  /** Handles another node's heartbeat. @returns this node's heartbeat. */
  receive(from: string, heartbeat: Heartbeat): Heartbeat {
    this.#record(from, heartbeat);
    return this.#options.read();
  }

  stop(): void {
    this.#timers.stop();
  }

  #beat(): void {
    const { clock, onHeartbeat, messenger, nodeId, read, replicas } = this.#options;
    this.#timer = null;
    if (!this.#isUsed) return;
    this.#isUsed = false;
    this.#timer = this.#timers.setTimer(intervalMs, () => this.#beat());
    // So that this node is compared with the others.
    onHeartbeat(nodeId, read());
    const nowMs = clock.nowMs();
    for (const to of replicas())
      if (to !== nodeId && messenger.isConnected(to) && (this.#nextMs.get(to) ?? 0) <= nowMs)
        void this.#exchange(to);
  }

  async #exchange(to: string): Promise<void> {
    const { messenger, read } = this.#options;
    const call = { priority: 'High', timeoutMs: intervalMs } as const;
    try {
      this.#record(to, orThrow(await tryControl(messenger, to, controlMessages.heartbeat, read(), call)));
    } catch {
      // Not reported: the next heartbeat may arrive.
    }
  }

  #record(from: string, heartbeat: Heartbeat): void {
    const nowMs = this.#options.clock.nowMs();
    if (!this.#nextMs.has(from))
      for (const [id, nextMs] of this.#nextMs) if (nextMs <= nowMs) this.#nextMs.delete(id);
    this.#nextMs.set(from, nowMs + freshMs);
    this.#options.onHeartbeat(from, heartbeat);
  }
}
