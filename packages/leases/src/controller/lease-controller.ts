/**
 * The lease controller: the single node that acknowledges lease heartbeats, expires leases and runs their failovers.
 *
 * The `steward` record names this node, and every controller write is conditional on it, so a deposed controller
 * cannot change anything. The controller also reads that record before it acknowledges a heartbeat, because a newer
 * controller may have expired the lease.
 */
import {
  type Clock,
  type Done,
  Driver,
  type Logger,
  type TimerHandle,
  type Tracer,
  type WallClock,
} from '@cluster/core';
import { CancellableClock, runTask, type Task, wait } from '@cluster/core/support';
import { CommitRetries } from '../store/commit-retries.ts';
import type { Cancellable, Commit, ControlStore, Entry, Put } from '../store/control-store.ts';
import {
  claimRecord,
  type FailoverRecord,
  failoverRecord,
  type FailoverStep,
  failoverSteps,
  nodeLeaseRecord,
  nodeOfLease,
  controllerRecord,
} from '../store/keys.ts';
import { type OwnedCommit, OwnRecord } from '../store/own-record.ts';
import { type Held, isCached, type RecordsView } from '../store/records-view.ts';
import type { LeaseTimings } from '../timings.ts';
import type { Reconciler, PassReport, FailoverWork, ControllerContext } from './reconciler.ts';
import {
  LeaseControllerCore,
  type LeaseControllerEffect,
  type LeaseControllerInput,
} from './lease-controller-core.ts';

/** Ports and settings of {@link LeaseController}. */
export interface LeaseControllerOptions {
  readonly nodeId: string;
  readonly clock: Clock;
  readonly wallClock: WallClock;
  readonly tracer: Tracer | undefined;
  readonly logger: Logger;
  readonly controlStore: ControlStore;
  readonly records: RecordsView;
  readonly timings: LeaseTimings;
  readonly randomId: () => string;
  /** A core with an injected bug, for testing the invariant checkers. */
  readonly controllerCore?: LeaseControllerCore | undefined;
  readonly onBug: (error: unknown) => void;
}

interface Heartbeat {
  readonly lease: string;
  readonly done: Done<boolean>;
}

/** A failover's record as it will be after a commit that adds work to it. */
interface FailoverUpdate extends Held<FailoverRecord> {
  readonly lease: string;
  readonly put: Put;
}

type CommitOptions = NonNullable<Parameters<ControllerContext['commit']>[2]>;

const pauseMs = 100;
const passRetryMs = 1000;
/** How many failovers get their new step in one commit. */
const stepsPerCommit = 50;
/** How many completed failovers stay in the control store, for operators. */
const completedMax = 100;
const stepRank = (step: FailoverStep): number => failoverSteps.indexOf(step);

const isForReconcilers = (key: string): boolean => key === claimRecord.prefix || isCached(key);

/** Renews node leases, expires those of unresponsive nodes, and runs the reconcilers. */
export class LeaseController {
  readonly #options: LeaseControllerOptions;
  readonly #core: LeaseControllerCore;
  readonly #driver: Driver<LeaseControllerInput, LeaseControllerEffect>;
  readonly #reconcilers: Reconciler[] = [];
  readonly #watch: Cancellable;
  readonly #context: ControllerContext;
  /** For retries and batches of heartbeats. */
  readonly #timers: CancellableClock;
  readonly #retries: CommitRetries;
  #record: OwnRecord | null = null;
  #term = '';
  /** Revision of the record that began this term. Older leases were read at that time, and no reconciler runs on an older revision. */
  #termRevision = 0;
  #heartbeats: Heartbeat[] = [];
  /** Failover records as this lease controller last wrote them, because the watch may report them only later. */
  readonly #written = new Map<string, Held<FailoverRecord>>();
  /** The steps that the failover machines have reached, until their records have them. */
  readonly #unstored = new Map<string, FailoverStep>();
  #isInPass = false;
  #isPassWanted = false;
  #passTimer: TimerHandle | null = null;
  #stopped = false;

  constructor(options: LeaseControllerOptions) {
    this.#options = options;
    this.#retries = new CommitRetries(options.clock);
    const { nodeId, clock, tracer, timings, records, onBug } = options;
    this.#timers = new CancellableClock(clock);
    this.#core = options.controllerCore ?? new LeaseControllerCore(timings);
    this.#driver = new Driver({
      node: nodeId,
      name: 'leaseController',
      completions: {
        CLAIMED: ['claim'],
        LOADED: ['loadLeases'],
        END_COMMITTED: ['expireLease', 'lease'],
        END_REFUSED: ['expireLease', 'lease'],
      },
      core: this.#core,
      clock,
      tracer,
      logger: options.logger,
      explain: ({ instance: lease }) => ({ nodeId: nodeOfLease(lease), subject: lease }),
      execute: (effect) => this.#execute(effect),
      onBug,
      view: (changed) => this.#core.view(changed),
    });
    this.#context = { records, commit: (commit, done, more) => this.#commit(commit, done, more) };
    this.#watch = records.onChange((keys) => this.#recordsChanged(keys));
  }

  get isServing(): boolean {
    return !this.#stopped && this.#core.election === 'serving';
  }

  /** Adds a reconciler. Call it before this node can become the lease controller. */
  addReconciler(reconciler: Reconciler): void {
    this.#reconcilers.push(reconciler);
  }

  /** Sets whether this node should be the lease controller. Idempotent. */
  want(wanted: boolean): void {
    if (this.#stopped || wanted === (this.#core.election !== 'standby')) return;
    this.#driver.dispatch({ type: wanted ? 'WANTED' : 'UNWANTED' });
  }

  /** Renews a lease. Yields false if this node is not the lease controller or the lease has ended. */
  heartbeat(lease: string, done: Done<boolean>): void {
    // Also after `stop`: a heartbeat that is batched then would never get a response.
    if (!this.isServing || !this.#core.stands(lease)) return done({ ok: true, value: false });
    this.#driver.dispatch({ type: 'HEARTBEAT', lease });
    this.#heartbeats.push({ lease, done });
    if (this.#heartbeats.length === 1)
      this.#timers.setTimer(this.#options.timings.collectMs, () => this.#acknowledgeHeartbeats());
  }

  stop(): void {
    this.#stopped = true;
    this.#watch.cancel();
    this.#timers.stop();
    this.#driver.stop();
    this.#retries.stop();
    this.#resign();
  }

  #execute(effect: LeaseControllerEffect): void {
    switch (effect.type) {
      case 'claim':
        this.#term = this.#options.randomId();
        return this.#claim(this.#term);
      case 'loadLeases':
        return this.#loadLeases(this.#term);
      case 'serve':
        return this.#begin();
      case 'resign':
        return this.#resign();
      case 'expireLease':
        return this.#endLease(effect.lease);
      case 'reconcile':
        return this.#schedulePass();
      case 'storeStep':
        return void this.#unstored.set(effect.lease, effect.step);
    }
  }

  #resign(): void {
    this.#passTimer?.cancel();
    this.#passTimer = null;
    this.#record = null;
    this.#written.clear();
    this.#unstored.clear();
    for (const { done } of this.#heartbeats.splice(0)) done({ ok: true, value: false });
  }

  #claim(term: string): void {
    const { controlStore, nodeId } = this.#options;
    const isCurrent = (): boolean =>
      !this.#stopped && this.#term === term && this.#core.election === 'claiming';
    const retryLater = (): void => void this.#timers.setTimer(pauseMs, () => this.#claim(term));
    if (!isCurrent()) return;
    controlStore.read([controllerRecord.key()], (outcome) => {
      if (!isCurrent()) return;
      if (!outcome.ok) return retryLater();
      const [last] = outcome.value.entries;
      // An earlier attempt was written although its response was lost.
      if (last !== undefined && controllerRecord.tryDecode(last)?.term === term) return this.#claimed(last);
      const put = controllerRecord.put('', { node: nodeId, term });
      const change = { if: [{ key: put.key, revision: last?.revision ?? 0 }], put: [put], remove: [] };
      controlStore.commit(change, (result) => {
        if (!isCurrent()) return;
        if (!result.ok || !result.value.committed) return retryLater();
        this.#claimed({ ...put, revision: result.value.revision });
      });
    });
  }

  #claimed(entry: Entry): void {
    const term = this.#term;
    this.#record = new OwnRecord(
      this.#options.controlStore,
      this.#retries,
      entry,
      (now) => controllerRecord.tryDecode(now)?.term === term,
    );
    this.#termRevision = entry.revision;
    this.#driver.dispatch({ type: 'CLAIMED' });
  }

  #loadLeases(term: string): void {
    const { controlStore, logger } = this.#options;
    const isCurrent = (): boolean =>
      !this.#stopped && this.#term === term && this.#core.election === 'loading';
    if (!isCurrent()) return;
    controlStore.read([controllerRecord.key(), nodeLeaseRecord.prefix], (outcome) => {
      if (!isCurrent()) return;
      if (!outcome.ok) return void this.#timers.setTimer(pauseMs, () => this.#loadLeases(term));
      const { entries } = outcome.value;
      const own = entries.find(({ key }) => key === controllerRecord.key());
      if (controllerRecord.tryDecode(own)?.term !== term) return this.#driver.dispatch({ type: 'LOST' });
      const leases = entries
        .filter(({ key }) => nodeLeaseRecord.nameOf(key) !== null)
        .map((entry) => nodeLeaseRecord.tryDecode(entry))
        .flatMap((lease) => (lease === undefined || lease.ended ? [] : [lease.id]));
      logger.log('info', 'this node became the lease controller', { leases: leases.length });
      this.#driver.dispatch({ type: 'LOADED', leases });
    });
  }

  /** Adds the leases that have begun since `#loadLeases` read them. The watch may have notified of them already, and does so only once. */
  #begin(): void {
    const nodes = this.#options.records.all(nodeLeaseRecord).keys();
    this.#recordsChanged(new Set([...nodes].map((node) => nodeLeaseRecord.key(node))));
  }

  #acknowledgeHeartbeats(): void {
    const heartbeats = this.#heartbeats.splice(0);
    const { controlStore, clock, timings } = this.#options;
    const record = this.#record;
    if (heartbeats.length === 0 || record === null) return;
    const askedMs = clock.nowMs();
    controlStore.read([controllerRecord.key()], (outcome) => {
      if (clock.nowMs() - askedMs > timings.slowReadMs) this.#driver.dispatch({ type: 'STORE_SLOW' });
      const isOurs = outcome.ok && outcome.value.entries[0]?.revision === record.entry.revision;
      if (outcome.ok && !isOurs && record === this.#record) this.#driver.dispatch({ type: 'LOST' });
      for (const { lease, done } of heartbeats)
        if (!outcome.ok) done(outcome);
        else
          done({ ok: true, value: isOurs && this.#core.acknowledgesHeartbeats && this.#core.stands(lease) });
    });
  }

  /** One commit ends the lease and begins its failover, so each ended lease has exactly one. */
  #endLease(lease: string, record = this.#record, wasRefused = false): void {
    const { wallClock, logger, controlStore } = this.#options;
    // A later term of this node measures silence from its own beginning, so an attempt of an earlier term must not continue in it.
    const isCurrent = (): boolean => record !== null && record === this.#record && !this.#stopped;
    // The outcome of this attempt must be known before anything else is done about the lease.
    const retryLater = (): void => void this.#timers.setTimer(pauseMs, () => this.#endLease(lease, record));
    if (!isCurrent()) return;
    const key = nodeLeaseRecord.key(nodeOfLease(lease));
    controlStore.read([key], (now) => {
      if (!isCurrent()) return;
      if (!now.ok) return retryLater();
      const [entry] = now.value.entries;
      const value = nodeLeaseRecord.tryDecode(entry);
      if (entry === undefined || value?.id !== lease || value.ended)
        return this.#driver.dispatch({ type: 'END_COMMITTED', lease });
      if (wasRefused) return this.#driver.dispatch({ type: 'END_REFUSED', lease });
      const ended = nodeLeaseRecord.put(nodeOfLease(lease), { ...value, ended: true });
      const failover = failoverRecord.put(lease, { step: 'sessions', at: wallClock.nowMs() });
      const change = {
        if: [{ key, revision: entry.revision }],
        put: [ended, failover],
        remove: [],
      };
      this.#commit(change, (outcome) => {
        if (!isCurrent()) return;
        if (!outcome.ok) return retryLater();
        // Either the lease was rewritten meanwhile, or an earlier attempt without a response was committed. The record shows which.
        if (outcome.value.result !== 'committed') return this.#endLease(lease, record, true);
        logger.log('warn', 'node lease expired: no heartbeat within the TTL', { lease });
        this.#driver.dispatch({ type: 'END_COMMITTED', lease });
      });
    });
  }

  #oldFailovers(): string[] {
    const done = [...this.#options.records.all(failoverRecord)].filter(
      ([, { value }]) => value.step === 'done',
    );
    done.sort(([, a], [, b]) => b.revision - a.revision);
    return done
      .slice(completedMax, completedMax + stepsPerCommit)
      .map(([lease]) => failoverRecord.key(lease));
  }

  /** Commits on the condition that this node is the lease controller. The same commit adds `work` to the records of the failovers. */
  #commit(commit: Commit, done: Done<OwnedCommit>, more: CommitOptions = {}): void {
    const record = this.#record;
    if (record === null) return done({ ok: true, value: { result: 'lost', revision: 0 } });
    const { work = [], ...options } = more;
    const updates = work.flatMap((one) => this.#addWork(one));
    record.commit(
      {
        if: [...commit.if, ...updates.map(({ put, revision }) => ({ key: put.key, revision }))],
        put: [...commit.put, ...updates.map(({ put }) => put)],
        remove: commit.remove,
      },
      (outcome) => {
        if (outcome.ok && outcome.value.result === 'committed')
          for (const { lease, value } of updates)
            this.#written.set(lease, { value, revision: outcome.value.revision });
        if (outcome.ok && outcome.value.result === 'lost' && record === this.#record)
          this.#driver.dispatch({ type: 'LOST' });
        done(outcome);
      },
      options,
    );
  }

  #addWork({ lease, sessions = 0, lost = 0, transactions = 0 }: FailoverWork): FailoverUpdate[] {
    const held = this.#failover(lease);
    if (held === undefined) return [];
    const value = {
      ...held.value,
      sessions: held.value.sessions + sessions,
      lost: held.value.lost + lost,
      transactions: held.value.transactions + transactions,
    };
    return [{ lease, value, revision: held.revision, put: failoverRecord.put(lease, value) }];
  }

  /** The record as this lease controller last wrote it, or as the watch has it if that is newer. */
  #failover(lease: string): Held<FailoverRecord> | undefined {
    const watched = this.#options.records.get(failoverRecord, lease);
    const written = this.#written.get(lease);
    return written !== undefined && written.revision > (watched?.revision ?? 0) ? written : watched;
  }

  #recordsChanged(keys: ReadonlySet<string>): void {
    // Reconcilers see neither claims nor the keys of `once()`, and a pass scans every session slot.
    if (!this.isServing || (keys.size > 0 && ![...keys].some(isForReconcilers))) return;
    const { records } = this.#options;
    for (const key of keys) {
      const failed = failoverRecord.nameOf(key);
      if (failed !== null && records.get(failoverRecord, failed) === undefined) this.#written.delete(failed);
      const node = nodeLeaseRecord.nameOf(key);
      if (node === null) continue;
      const lease = records.get(nodeLeaseRecord, node);
      if (lease === undefined) this.#driver.dispatch({ type: 'LEASE_REMOVED', node });
      if (lease === undefined || lease.revision <= this.#termRevision) continue;
      const { id, ended } = lease.value;
      this.#driver.dispatch({ type: ended ? 'LEASE_ENDED' : 'LEASE_BEGAN', lease: id });
    }
    this.#schedulePass();
  }

  /** Schedules a pass by all reconcilers, in sequence. */
  #schedulePass(delayMs = 0): void {
    this.#passTimer?.cancel();
    this.#passTimer = null;
    if (this.#isInPass) this.#isPassWanted = true;
    // A timer lets this node process the whole change first, and joins several changes into one pass.
    else this.#passTimer = this.#timers.setTimer(delayMs, () => this.#beginPass());
  }

  #beginPass(): void {
    this.#passTimer = null;
    if (!this.isServing || this.#options.records.revision < this.#termRevision) return;
    this.#isInPass = true;
    this.#isPassWanted = false;
    runTask(this.#pass(), (outcome) => {
      this.#isInPass = false;
      if (!this.isServing) return;
      if (!outcome.ok && outcome.error.code === 'CORE_ASSERTION_FAILED') {
        this.stop();
        return this.#options.onBug(outcome.error);
      }
      if (!outcome.ok)
        this.#options.logger.log('warn', 'reconciliation failed, retrying', {
          error: outcome.error.line,
        });
      const againMs = outcome.ok ? outcome.value : passRetryMs;
      if (this.#isPassWanted) this.#schedulePass();
      else if (againMs !== null) this.#schedulePass(againMs);
    });
  }

  /**
   * Runs the reconcilers that the failover machines select, and stores their new steps.
   * @returns when the next pass is due even if no record changes; null: never.
   */
  *#pass(): Task<number | null> {
    const open = [...this.#options.records.all(failoverRecord)]
      .filter(([, { value }]) => value.step !== 'done')
      .map(([lease]) => lease);
    this.#driver.dispatch({ type: 'FAILOVERS', leases: open });
    let againMs = Infinity;
    for (const step of ['sessions', 'transactions', 'load'] as const) {
      if (!this.#core.selects(step)) break;
      const left = new Set<string>();
      for (const reconciler of this.#reconcilers) {
        if (reconciler.step !== step || !this.isServing) continue;
        const report = yield* wait<PassReport>((done) => reconciler.reconcile(this.#context, done));
        for (const lease of report.left) left.add(lease);
        againMs = Math.min(againMs, report.againMs ?? (report.left.size > 0 ? passRetryMs : Infinity));
      }
      const isDone = (lease: string): boolean => (step === 'load' ? left.size === 0 : !left.has(lease));
      this.#driver.dispatch({ type: 'SCANNED', step, finished: open.filter(isDone) });
    }
    yield* this.#storeSteps();
    if (this.#unstored.size > 0) againMs = Math.min(againMs, passRetryMs);
    return againMs === Infinity ? null : againMs;
  }

  *#storeSteps(): Task<void> {
    const steps = [...this.#unstored].flatMap(([lease, step]) => {
      const held = this.#failover(lease);
      // The record has it by now, or an earlier controller had got further.
      if (held === undefined || stepRank(step) <= stepRank(held.value.step)) {
        this.#unstored.delete(lease);
        return [];
      }
      return [{ revision: held.revision, put: failoverRecord.put(lease, { ...held.value, step }) }];
    });
    // Many nodes may have failed at once, and each commit takes time, so steps are written together. After a refusal the next round tries
    // again.
    while (steps.length > 0) {
      const some = steps.splice(0, stepsPerCommit);
      const change = {
        if: some.map(({ put, revision }) => ({ key: put.key, revision })),
        put: some.map(({ put }) => put),
        remove: this.#oldFailovers(),
      };
      yield* wait<OwnedCommit>((done) => this.#commit(change, done));
    }
  }
}
