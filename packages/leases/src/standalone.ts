/**
 * Distributed locks for processes that share only a control store: no connections between them, and no lease
 * controller.
 *
 * Each process renews its lease by rewriting its record. It also watches the other records, and expires a lease whose
 * record has not changed for longer than the TTL. That commit is conditional on the revision, so it cannot expire a
 * lease that was renewed meanwhile.
 *
 * etcd keeps every renewal until it is compacted. So a process that only waits renews at half the rate, since a late
 * renewal costs it only its position in the queue, and an idle process ends its lease.
 */
import type { AnyLogger, Clock, Done, WallClock } from '@cluster/core';
import { describeError, guardedLogger, withCallerFrames } from '@cluster/core/support';
import { formatVersion } from './coordination.ts';
import { Leases } from './locks/leases.ts';
import { randomId } from './locks/node-jobs.ts';
import { LeaseExpiry } from './node-lease/lease-expiry.ts';
import { LeaseKeeper } from './node-lease/lease-keeper.ts';
import type { ControlStore } from './store/control-store.ts';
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
  readonly ttlMs?: number | undefined;
  readonly logger?: AnyLogger | undefined;
}

/** A process ends its lease after this many heartbeat intervals without a claim: a minute by default. */
const idleHeartbeats = 60;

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
      onBug: (error: unknown) => {
        logger.log(
          'error',
          `stopping the locks of this process after an internal error: ${describeError(error)}`,
        );
        this.stop();
      },
    };
    let renewedMs = -Infinity;
    let used = { count: 0, atMs: 0 };
    const heartbeat = (done: Done<boolean>): void => {
      const { activity, count } = this.claims;
      const nowMs = clock.nowMs();
      if (activity !== 'idle' || count !== used.count) used = { count, atMs: nowMs };
      if (nowMs - used.atMs >= idleHeartbeats * timings.heartbeatMs) return lease.end(0, () => undefined);
      if (activity !== 'holding' && nowMs - renewedMs < 1.5 * timings.heartbeatMs && lease.isHeld()) return;
      lease.commit(
        { if: [], put: [], remove: [] },
        (outcome) => {
          if (!outcome.ok) return done(outcome);
          renewedMs = nowMs;
          done({ ok: true, value: outcome.value.result === 'committed' });
        },
        { rewrite: true, timeoutMs: 0 },
      );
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
      hasFailovers: false,
      heartbeat: (_to, _id, done) => heartbeat(done),
    });
    super({ ...shared, controlStore, lease });
    const others = new LeaseExpiry({ clock, records, controlStore, outlastMs: timings.outlastMs });
    this.#stopParts = () => {
      others.stop();
      lease.stop();
      records.stop();
      controlStore.stop(() => undefined);
    };
    withCallerFrames(this);
  }

  override stop(): void {
    super.stop();
    this.#stopParts();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.stop();
  }
}
