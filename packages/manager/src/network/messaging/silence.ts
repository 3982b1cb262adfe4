/** Stops waiting for a node that is frozen or partitioned. Such a node does not respond to pings, whereas a slow one does. */
import type { Clock, TimerHandle } from '@cluster/core';
import { LazySignal, StallMeter } from '@cluster/core/support';
import type { MessengerComponent } from './ports.ts';
import { managerError } from '../../base/errors.ts';

/** Waits that begin within this time share their timer and their pings. */
const sharedMs = 50;

/** The waits for one node that began at about the same time. */
interface Waits {
  readonly beganMs: number;
  readonly silent: LazySignal;
  count: number;
  timer?: TimerHandle;
}

export class Silence {
  readonly #clock: Clock;
  readonly #messenger: Pick<MessengerComponent, 'ping'>;
  readonly #halfMs: number;
  readonly #stalls: StallMeter;
  readonly #latest = new Map<string, Waits>();

  /** @param limitMs how long a node may be unresponsive: it is pinged after half of it, and has the other half to respond. */
  constructor(clock: Clock, messenger: Pick<MessengerComponent, 'ping'>, limitMs = 2000) {
    this.#stalls = new StallMeter(clock);
    this.#halfMs = limitMs / 2;
    this.#clock = clock;
    this.#messenger = messenger;
  }

  /**
   * @param signal the caller's signal.
   * @param graceMs delays the first ping.
   * @throws ClusterError `MANAGER_PEER_LOST` when the node answers no ping, or what the work throws.
   */
  async unlessSilent<T>(
    nodeId: string,
    signal: AbortSignal | undefined,
    work: (signal: AbortSignal) => Promise<T>,
    graceMs = 0,
  ): Promise<T> {
    const waits = this.#waitsFor(nodeId, graceMs);
    waits.count++;
    const either = new LazySignal();
    const unfollowCaller = either.follow(signal);
    const unfollowSilence = either.follow(waits.silent);
    try {
      return await work(either);
    } catch (error) {
      if (!waits.silent.aborted || signal?.aborted === true) throw error;
      throw managerError('MANAGER_PEER_LOST', `${nodeId} did not respond to the message or to a ping.`, {
        cause: error,
      });
    } finally {
      unfollowCaller();
      unfollowSilence();
      if (--waits.count === 0) {
        waits.timer?.cancel();
        if (this.#latest.get(nodeId) === waits) this.#latest.delete(nodeId);
      }
    }
  }

  #waitsFor(nodeId: string, graceMs: number): Waits {
    const nowMs = this.#clock.nowMs();
    const latest = this.#latest.get(nodeId);
    if (latest !== undefined && nowMs - latest.beganMs < sharedMs) return latest;
    const waits = { beganMs: nowMs, silent: new LazySignal(), count: 0 };
    this.#latest.set(nodeId, waits);
    this.#pingLater(nodeId, waits, graceMs);
    return waits;
  }

  #pingLater(nodeId: string, waits: Waits, graceMs = 0): void {
    const ping = async (): Promise<void> => {
      const timeout = (waits.timer = this.#stalls.setTimer(this.#halfMs, () => waits.silent.abort()));
      try {
        // The ping stays in flight while stalls extend the timeout.
        const timeoutMs = Math.ceil(StallMeter.extendedMsMax(this.#halfMs));
        await this.#messenger.ping(nodeId, { timeoutMs, signal: waits.silent });
        if (waits.count > 0) this.#pingLater(nodeId, waits);
      } catch (error) {
        waits.silent.abort(error);
      } finally {
        timeout.cancel();
      }
    };
    waits.timer = this.#clock.setTimer(this.#halfMs + graceMs, () => void ping());
  }
}
