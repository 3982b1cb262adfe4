/**
 * Distributed locks for processes that share only a control store: no connections between them, and no lease
 * controller.
 *
 * Each process renews its lease by rewriting its record. It also watches the other records, and expires a lease whose
 * record has not changed for longer than the TTL. That commit is conditional on the revision, so it cannot expire a
 * lease that was renewed meanwhile.
 */
import { type AnyLogger, type Clock, guardedLogger, type TimerHandle, type WallClock } from '@cluster/core';
import { formatVersion } from './coordination.ts';
import { Leases } from './locks/leases.ts';
import { randomId } from './locks/node-jobs.ts';
import { LeaseKeeper } from './node-lease/lease-keeper.ts';
import type { ControlStore } from './store/control-store.ts';
import { nodeLeaseRecord } from './store/keys.ts';
import { RecordsView } from './store/records-view.ts';
import { leaseTimings } from './timings.ts';

/** Options of {@link StandaloneLeases}. */
export interface StandaloneOptions {
  /** Unique per process: 1 to 128 characters from A-Z, a-z, 0-9, `.`, `_` and `-`. */
  readonly nodeId: string;
  readonly clock: Clock;
  readonly wallClock: WallClock;
  /** Shared by all processes. */
  readonly controlStore: ControlStore;
  /** How long an unresponsive process keeps its locks. Must be equal in all processes; default 4000 ms. */
  readonly ttlMs?: number;
  readonly logger?: AnyLogger;
}

/** Distributed locks on a control store that you provide. */
export class StandaloneLeases extends Leases {
  readonly #stopParts: () => void;

  constructor({ ttlMs, logger: given, controlStore, ...own }: StandaloneOptions) {
    const logger = guardedLogger(given);
    const { nodeId, clock } = own;
    const timings = leaseTimings(ttlMs);
    const records = new RecordsView({
      controlStore,
      clock,
      logger,
      onUnreadable: (error) => logger.log('error', error.line),
    });
    const shared = {
      ...own,
      logger,
      tracer: undefined,
      records,
      randomId,
      onBug: (error: unknown) => logger.log('error', String(error)),
    };
    const lease: LeaseKeeper = new LeaseKeeper({
      ...shared,
      // The keeper sends heartbeats to the store's leader. Here that is the process itself.
      controlStore: {
        read: (spans, done) => controlStore.read(spans, done),
        commit: (commit, done) => controlStore.commit(commit, done),
        watch: (revision, listener) => controlStore.watch(revision, listener),
        leader: () => nodeId,
        stop: (done) => controlStore.stop(done),
      },
      timings,
      version: formatVersion,
      heartbeat: (_to, _id, done) =>
        lease.commit(
          { if: [], put: [], remove: [] },
          (outcome) => done(outcome.ok ? { ok: true, value: outcome.value.result === 'committed' } : outcome),
          { rewrite: true, timeoutMs: 0 },
        ),
    });
    super({ ...shared, controlStore, lease });
    const others = new LeaseExpiry({ clock, records, controlStore, outlastMs: timings.outlastMs });
    this.#stopParts = () => {
      others.stop();
      lease.stop();
      records.stop();
      controlStore.stop(() => undefined);
    };
  }

  override stop(): void {
    super.stop();
    this.#stopParts();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.stop();
  }
}

interface LeaseExpiryOptions {
  readonly clock: Clock;
  readonly records: RecordsView;
  readonly controlStore: ControlStore;
  readonly outlastMs: number;
}

/** Expires leases that were not renewed, including that of an earlier process with the same node ID. */
class LeaseExpiry {
  readonly #options: LeaseExpiryOptions;
  /** The last revision of each lease, and when this process first saw it. */
  readonly #seen = new Map<string, { readonly revision: number; readonly atMs: number }>();
  #timer: TimerHandle;

  constructor(options: LeaseExpiryOptions) {
    this.#options = options;
    this.#timer = options.clock.setTimer(options.outlastMs / 8, () => this.#expire());
  }

  stop(): void {
    this.#timer.cancel();
  }

  #expire(): void {
    const { clock, records, controlStore, outlastMs } = this.#options;
    this.#timer = clock.setTimer(outlastMs / 8, () => this.#expire());
    const nowMs = clock.nowMs();
    for (const [node, { value, revision }] of records.all(nodeLeaseRecord)) {
      const seen = this.#seen.get(node);
      if (seen?.revision !== revision) this.#seen.set(node, { revision, atMs: nowMs });
      else if (!value.ended && nowMs - seen.atMs >= outlastMs) {
        const put = [nodeLeaseRecord.put(node, { ...value, ended: true })];
        const condition = { key: nodeLeaseRecord.key(node), revision };
        controlStore.commit({ if: [condition], put, remove: [] }, () => undefined);
      }
    }
  }
}
