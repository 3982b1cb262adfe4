/**
 * Controller election when no cluster node leads the control store, as with etcd.
 *
 * The recorded controller stays in charge while membership reports it alive and it can reach the store. Otherwise,
 * nodes that hold a lease try to take over, in name order and one heartbeat apart. Concurrent attempts are safe: the
 * conditional write accepts only one. A new controller restarts all expiry timers, which only delays lease expiry.
 */
import type { Clock } from '@cluster/core';
import { nodeLeaseRecord, controllerRecord } from '../store/keys.ts';
import type { RecordsView } from '../store/records-view.ts';
import type { LeaseTimings } from '../timings.ts';

/** Options of {@link Candidacy}. */
export interface CandidacyOptions {
  readonly nodeId: string;
  readonly clock: Clock;
  readonly timings: Pick<LeaseTimings, 'heartbeatMs' | 'ttlMs'>;
  readonly records: Pick<RecordsView, 'all' | 'get'>;
  readonly isAlive: (node: string) => boolean;
}

/** Decides whether this node should be the lease controller when the control store is etcd. */
export class Candidacy {
  readonly #options: CandidacyOptions;
  /** Since when no lease controller has been able to serve. */
  #vacantSinceMs: number | null = null;
  /** The term of the lease controller that last reported the control store as unreachable, and when it did. */
  #unableController: { readonly term: string; readonly atMs: number } | null = null;

  constructor(options: CandidacyOptions) {
    this.#options = options;
  }

  /** Call when the lease controller answered a heartbeat with a control store error. */
  controllerIsUnable(): void {
    const term = this.#options.records.get(controllerRecord)?.value.term;
    if (term !== undefined) this.#unableController = { term, atMs: this.#options.clock.nowMs() };
  }

  /** Whether this node should be the lease controller now. Poll it: the result depends on time. */
  mayServe(): boolean {
    const { nodeId, clock, timings, records, isAlive } = this.#options;
    const controller = records.get(controllerRecord)?.value;
    const nowMs = clock.nowMs();
    const isUnable =
      this.#unableController !== null &&
      this.#unableController.term === controller?.term &&
      nowMs - this.#unableController.atMs < timings.ttlMs;
    if (controller?.node === nodeId) return !isUnable;
    if (controller !== undefined && isAlive(controller.node) && !isUnable) {
      this.#vacantSinceMs = null;
      return false;
    }
    this.#vacantSinceMs ??= nowMs;
    const candidates = [...records.all(nodeLeaseRecord)]
      .filter(
        ([node, { value }]) =>
          !value.ended && node !== controller?.node && (node === nodeId || isAlive(node)),
      )
      .map(([node]) => node)
      .sort();
    const rank = candidates.indexOf(nodeId);
    return rank >= 0 && nowMs - this.#vacantSinceMs >= rank * timings.heartbeatMs;
  }
}
