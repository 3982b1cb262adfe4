/**
 * The slots that this node's lease owns. The control store determines which slots the lease takes over and hands over, and which
 * leases get backup replicas.
 *
 * Each slot's state machine decides, and this class executes its effects. Requests do not pass through the machine, see `runner.ts`.
 */
import { type Clock, Driver, type Logger, type Tracer, type WallClock } from '@cluster/core';
import { assert, CancellableClock, DueTimes, type MachineStep, type TraceView } from '@cluster/core/support';
import type { ControlStore, NodeLease } from '@cluster/leases';
import { type Held, nodeOfLease } from '@cluster/leases/support';
import type { OpenSession } from '../handler.ts';
import type { SessionLimits } from '../limits.ts';
import { reassigned, type SlotRecord } from '../slots/slot-record.ts';
import { type SlotChange, SlotWriter } from '../slots/slot-writer.ts';
import type { SlotEvent } from '../slots/slot.machine.ts';
import { type SlotEffect, type SlotInput, SlotsCore } from '../slots/slots-core.ts';
import type { SlotTable } from '../slots/table.ts';
import type { Usage } from '../usage.ts';
import type { Reply, SessionRequest } from '../wire/call-wire.ts';
import { BackupSender, type BackupSenderOptions, type CopyTrack } from './backup-sender.ts';
import { OwnedSlot } from './owned-slot.ts';
import type { RunningRequests } from './running-requests.ts';
import { type RunnerOptions, SessionRunner } from './runner.ts';
import type { SessionStore } from './session-store.ts';
import type { Session } from './session.ts';

export interface SlotsOptions {
  readonly nodeId: string;
  readonly clock: Clock;
  readonly wallClock: WallClock;
  readonly logger?: Logger | undefined;
  readonly beginClose?: RunnerOptions['beginClose'];
  readonly running: RunningRequests;
  readonly tracer: Tracer | undefined;
  readonly controlStore: Pick<ControlStore, 'read'>;
  readonly lease: NodeLease;
  readonly afterTurn: (run: () => void) => void;
  readonly limits: SessionLimits;
  readonly usage: Usage;
  readonly store: SessionStore;
  readonly table: SlotTable;
  readonly open: OpenSession;
  /** Sends a replication message to a node. */
  readonly sendCopies: (nodeId: string, ...message: Parameters<BackupSenderOptions['send']>) => void;
  /** The known revision of a lease's record. Null: the lease has ended. */
  readonly revisionOf: (lease: string) => number | null;
  readonly onMigrated: () => void;
  readonly onBug: (error: unknown) => void;
}

// New requests wait while a slot is handed over. So a handover is deferred while a request has been running for longer than `longRunMs`,
// but for `deferMs` at most.
const longRunMs = 100;
const handoverWaitMs = 250;
const deferMs = 10_000;
const recheckMs = 50;
/** After a failover, empty slots get their backup replicas this much later, so that the commits for callers come first. */
const emptyDeferMs = 500;
/**
 * How long callers wait for a backup replica while another lease could hold it, in multiples of the time after which a backup counts
 * as silent. Then the owner responds without one. The wait is short if sessions with earlier responses are stored only here, because
 * they would be lost with this node in any case, and their callers may already have waited for a failover.
 */
const backupWaitFactor = { usual: 10, onlyHere: 2 };
/** For how long the requests of one message rely on one check of this node's lease. */
const heldForMs = 1;

export class Slots {
  readonly #options: SlotsOptions;
  readonly #timers: CancellableClock;
  readonly #core = new SlotsCore();
  readonly #driver: Driver<SlotInput, SlotEffect>;
  readonly #runner: SessionRunner;
  readonly #writer: SlotWriter;
  readonly #owned: (OwnedSlot | undefined)[] = [];
  readonly #senders = new Map<string, BackupSender<OwnedSlot>>();
  readonly #rechecks = new Set<number>();
  /** The slots whose callers wait for a backup replica. */
  readonly #awaitingBackup: DueTimes<OwnedSlot>;
  /** The leases that may hold backup replicas, including this one. */
  #serving: readonly string[] = [];
  /** Above 0 while one message is being handled, see `together`. */
  #together = 0;
  /** Until then, this node's lease need not be checked again. */
  #heldUntilMs = -Infinity;

  constructor(options: SlotsOptions) {
    this.#options = options;
    this.#timers = new CancellableClock(options.clock);
    const { nodeId, clock, tracer, controlStore, lease, afterTurn, limits, usage, open, revisionOf } =
      options;
    this.#driver = new Driver({
      node: nodeId,
      name: 'slots',
      core: this.#core,
      clock,
      tracer,
      explain: ({ event, instance }) => {
        const isOfBackup = (event as SlotEvent).type === 'BACKUP_TIMEOUT';
        const backup = isOfBackup ? this.#owned[Number(instance)]?.copy?.lease : null;
        return { subject: `slot ${instance}`, nodeId: backup ? nodeOfLease(backup) : undefined };
      },
      execute: (effect) => this.#execute(effect),
      onBug: options.onBug,
      view: (changed) => this.#view(changed),
    });
    this.#writer = new SlotWriter({
      clock,
      controlStore,
      lease,
      afterTurn,
      revisionOf,
      onDecided: (change, now, isRefused) => this.#changeDecided(change, now, isRefused),
    });
    this.#awaitingBackup = new DueTimes(clock, (owned) => {
      owned.isAlone = true;
      this.#respondWithoutBackup(owned);
    });
    this.#runner = new SessionRunner({
      clock,
      wallClock: options.wallClock,
      logger: options.logger,
      beginClose: options.beginClose,
      running: options.running,
      limits,
      usage,
      open,
      afterTurn,
      isHeld: (nowMs) => this.#isHeld(nowMs),
      copy: (slot, session) => this.#replicate(slot, session),
      onQuiet: (slot) => this.#advance(slot),
      onMigrated: options.onMigrated,
    });
    options.table.onChange((slot, now) => this.#recordChanged(slot, now));
  }

  /** For the trace: each slot that this node owns, as `slot 7: owned.serving, epoch 3, copy …`. */
  #view(changed: readonly MachineStep[] | null): TraceView {
    const slots = changed === null ? this.#owned.keys() : changed.map(({ instance }) => Number(instance));
    const view: Record<string, unknown> = {};
    for (const slot of slots) {
      const owned = this.#owned[slot];
      if (owned === undefined && changed === null) continue;
      const { epoch = 0, copy = null } = owned?.record ?? {};
      const state = this.#core.state(slot);
      view[`slot ${slot}`] = owned === undefined ? null : `${state}, epoch ${epoch}, copy ${copy ?? 'none'}`;
    }
    return view;
  }

  /** Number of slots that this lease owns. */
  get count(): number {
    return this.#owned.reduce((sum, slot) => sum + (slot === undefined ? 0 : 1), 0);
  }

  get(slot: number): OwnedSlot | undefined {
    return this.#owned[slot];
  }

  /** Handles a request to a session. False: this lease does not own the slot, as far as it knows. */
  receive(
    slot: number,
    request: SessionRequest,
    from: string,
    reply: Reply,
    nowMs = this.#options.clock.nowMs(),
  ): boolean {
    const owned = this.#owned[slot];
    if (owned === undefined) return false;
    this.#runner.receive(owned, request, from, reply, nowMs);
    return true;
  }

  /**
   * Handles everything that arrived in one message. Checking whether this node's lease is valid takes nearly as long as handling a
   * request, so one check serves all requests of the next `heldForMs`. Later ones need another, for example after a long-running
   * handler.
   */
  together(handle: () => void): void {
    this.beginTogether();
    try {
      handle();
    } finally {
      this.endTogether();
    }
  }

  beginTogether(): void {
    this.#together++;
  }

  endTogether(): void {
    if (--this.#together === 0) this.#heldUntilMs = -Infinity;
  }

  /** Sends immediately the replication messages for a node that would be sent at the end of the event loop iteration. */
  flush(nodeId: string): void {
    for (const sender of this.#senders.values()) if (sender.nodeId === nodeId) sender.flush();
  }

  #isHeld(nowMs: number): boolean {
    if (nowMs < this.#heldUntilMs) return true;
    const isHeld = this.#options.lease.isHeld();
    if (isHeld && this.#together > 0) this.#heldUntilMs = nowMs + heldForMs;
    return isHeld;
  }

  /** Called when the table has a new record of a slot. */
  #recordChanged(slot: number, now: Held<SlotRecord>): void {
    const { owner, next } = now.value;
    const owned = this.#owned[slot];
    if (owner !== this.#options.lease.id) {
      if (owned !== undefined) this.#dispatch(slot, { type: 'MOVED' });
      return this.#dropUnlessNamed(slot);
    }
    const track = owned?.copy;
    if (owned !== undefined) this.#applyRecord(owned, now);
    // Replicated state with a newer epoch has arrived here, so the slot has another owner, and its newer record will follow.
    else if ((this.#options.store.get(slot)?.epoch ?? 0) > now.value.epoch) return;
    else this.#dispatch(slot, { type: 'OWNED' });
    // Dispatched before anything else happens to the slot. It tells a handover that its commit has happened already, or never will.
    this.#dispatch(slot, { type: next === null ? 'MIGRATION_CANCELLED' : 'MIGRATION_REQUESTED' });
    if (owned !== undefined && owned.copy !== track) this.#runner.copyAgain(owned);
  }

  /** Call it when the set of leases that may serve sessions has changed. */
  setServing(leases: readonly string[]): void {
    this.#serving = leases;
    if (this.#isAnotherServing) return;
    for (const owned of this.#owned) if (owned?.isAwaitingCopy === true) this.#respondWithoutBackup(owned);
  }

  get serving(): readonly string[] {
    return this.#serving;
  }

  /** Writes the slot's home datacenter into its record, unless the slot is being changed. */
  setHome({ slot, record, revision, isChangingCopy }: OwnedSlot, home: string | undefined): void {
    if (record.next === null && !isChangingCopy)
      this.#writer.write({ slot, revision, record: { ...record, home }, needs: [] });
  }

  get #isAnotherServing(): boolean {
    return this.#serving.some((lease) => lease !== this.#options.lease.id);
  }

  /**
   * Call it when replicated state with a newer epoch arrives. This node stops serving the slot, and learns the new owner from the
   * control store later.
   */
  supersede(slot: number, epoch: number): void {
    const owned = this.#owned[slot];
    if (owned !== undefined && epoch > owned.epoch) this.#dispatch(slot, { type: 'MOVED' });
  }

  /** To be called when this node's lease is held, for the first time or again. */
  leaseHeld(): void {
    const { table, lease } = this.#options;
    // The lease controller may have given slots to this lease before this node knew that it had taken the lease.
    for (let slot = 0; slot < table.size; slot++) {
      const known = table.get(slot);
      if (known?.value.owner === lease.id && this.#owned[slot] === undefined)
        this.#recordChanged(slot, known);
    }
    this.#runner.resumeStalled();
  }

  /** To be called when this node's lease has ended. Other nodes serve all of its slots. */
  leaseEnded(): void {
    for (const owned of this.#owned) if (owned !== undefined) this.#dispatch(owned.slot, { type: 'MOVED' });
    for (const sender of this.#senders.values()) sender.stop();
    this.#senders.clear();
    // Backup replicas are assigned to a lease, too, so those of an ended lease are worthless.
    this.#options.store.clear();
  }

  /** Removes old sessions and responses of one slot that is served or backed up here. @returns the number of sessions checked. */
  sweep(slot: number, nowSeconds: number): number {
    const { store } = this.#options;
    const count = store.get(slot)?.sessions.size ?? 0;
    const owned = this.#owned[slot];
    if (owned !== undefined) this.#runner.sweep(owned, nowSeconds);
    else {
      this.#dropUnlessNamed(slot);
      store.sweep(slot, nowSeconds);
    }
    return count;
  }

  /** Stops the senders to leases that no longer back up any slot. */
  sweepSenders(): void {
    const named = new Set(
      this.#owned.flatMap((owned) => [owned?.copy?.lease, ...(owned?.next ?? []).map(({ lease }) => lease)]),
    );
    for (const [lease, sender] of this.#senders) {
      if (named.has(lease)) continue;
      sender.stop();
      this.#senders.delete(lease);
    }
  }

  stop(): void {
    this.leaseEnded();
    this.#driver.stop();
    this.#writer.stop();
    this.#runner.stop();
    this.#timers.stop();
    this.#rechecks.clear();
    this.#awaitingBackup.clear();
  }

  #dispatch(slot: number, event: SlotEvent): void {
    this.#driver.dispatch({ type: 'SLOT', slot, event });
  }

  #execute({ type, slot }: SlotEffect): void {
    if (type === 'takeOver') return this.#takeOver(slot);
    const owned = this.#owned[slot];
    if (owned === undefined) return;
    switch (type) {
      case 'release':
        return this.#release(owned);
      case 'replicateToTarget':
        return this.#replicateToNext(owned);
      case 'stopReplicating':
        return this.#replicateTo(owned, []);
      case 'holdRequests':
        owned.isHolding = true;
        return this.#advance(owned);
      case 'resumeRequests':
        owned.isHolding = false;
        return this.#runner.resume(owned);
      case 'commitHandover':
        return this.#commitHandover(owned);
      case 'commitWithoutBackup':
        return this.#commitWithoutBackup(owned);
    }
  }

  #takeOver(slot: number): void {
    const { store, usage, table } = this.#options;
    const known = table.get(slot) as Held<SlotRecord>;
    const { copy } = known.value;
    store.own(slot, known);
    const owned = new OwnedSlot(slot, store.use(slot), known);
    owned.nextSinceMs = this.#options.clock.nowMs();
    this.#owned[slot] = owned;
    for (const session of owned.stored.open()) usage.served(session, 1);
    // The previous owner has made sure that the backup replica has every state.
    if (copy !== null) owned.copy = this.#senderTo(copy).follow(owned, false);
  }

  #release(owned: OwnedSlot): void {
    const { slot } = owned;
    const { usage, table } = this.#options;
    this.#owned[slot] = undefined;
    this.#awaitingBackup.delete(owned);
    this.#replicateTo(owned, []);
    owned.copy?.drop();
    this.#runner.release(owned, table.epochOf(slot));
    for (const session of owned.stored.open()) usage.served(session, -1);
  }

  /**
   * Removes the sessions of a slot that this lease neither serves nor backs up. State from an owner that knows a newer record stays,
   * because that record may assign the slot to this lease, and will arrive soon.
   */
  #dropUnlessNamed(slot: number): void {
    const { store, table, lease } = this.#options;
    const known = table.get(slot);
    const stored = store.get(slot);
    if (known === undefined || stored === undefined || stored.revision >= known.revision) return;
    const { owner, copy, next } = known.value;
    if (lease.id === null || ![owner, copy, next?.owner, next?.copy].includes(lease.id)) store.drop(slot);
  }

  /** Applies a new record of a slot that this lease still owns. */
  #applyRecord(owned: OwnedSlot, { value, revision }: Held<SlotRecord>): void {
    if (owned.record.next === null && value.next !== null) owned.nextSinceMs = this.#options.clock.nowMs();
    owned.setRecord(value, revision);
    owned.isChangingCopy = false;
    if (value.copy === (owned.copy?.lease ?? null)) return;
    this.#awaitingBackup.delete(owned);
    if (value.copy !== null) owned.isAlone = false;
    owned.replacement = null;
    owned.copy?.drop();
    // A lease that becomes the backup replica has already received every state as one of the leases in `next`.
    owned.copy = owned.next.find(({ lease }) => lease === value.copy) ?? null;
    owned.next = owned.next.filter((track) => track !== owned.copy);
    if (value.copy !== null) owned.copy ??= this.#senderTo(value.copy).follow(owned, true);
  }

  #replicateToNext(owned: OwnedSlot): void {
    const { next, copy } = owned.record;
    const wanted = new Set([next?.owner ?? null, next?.copy ?? null]);
    // This lease has every state, and the current backup replica gets every state in any case.
    for (const lease of [null, this.#options.lease.id, copy]) wanted.delete(lease);
    this.#replicateTo(owned, [...wanted] as string[]);
    this.#advance(owned);
  }

  /** Replicates the slot to these leases, in addition to its backup replica. */
  #replicateTo(owned: OwnedSlot, leases: readonly string[]): void {
    for (const track of owned.next) if (!leases.includes(track.lease)) track.drop();
    owned.next = leases.map(
      (lease) =>
        owned.next.find((track) => track.lease === lease) ?? this.#senderTo(lease).follow(owned, true),
    );
  }

  /** Takes the next step of a handover if its conditions are met. */
  #advance(owned: OwnedSlot): void {
    const { slot } = owned;
    if (this.#owned[slot] !== owned) return;
    const state = this.#core.state(slot);
    if (state === 'owned.draining' && owned.isQuiet) return this.#dispatch(slot, { type: 'DRAINED' });
    if (state !== 'owned.replicating' || !owned.isNearlyCopied) return;
    // New requests need not wait for an unresponsive lease. Its next response calls this again.
    if (owned.next.some((track) => track.isSilent && !track.isUpToDate)) return;
    const nowMs = this.#options.clock.nowMs();
    const { record, sessions, nextSinceMs } = owned;
    const isTakenOver = record.copy === null && record.epoch > record.since;
    if (isTakenOver && sessions.size === 0 && nowMs - nextSinceMs < emptyDeferMs) return this.#recheck(owned);
    // Without a backup replica no caller gets a response, so the handover delays no caller.
    if (owned.isAwaitingCopy)
      return this.#dispatch(slot, {
        type: 'CAUGHT_UP',
        drainTimeoutMs: Math.max(handoverWaitMs, owned.dueMs - nowMs),
      });
    const mayDefer = nowMs - nextSinceMs < deferMs;
    if (mayDefer && owned.runningRequests > 0 && this.#runner.longestRunMs(owned) > longRunMs)
      return this.#recheck(owned);
    this.#dispatch(slot, { type: 'CAUGHT_UP', drainTimeoutMs: mayDefer ? handoverWaitMs : deferMs * 6 });
  }

  #recheck(owned: OwnedSlot): void {
    const { slot } = owned;
    if (this.#rechecks.has(slot)) return;
    this.#timers.setTimer(recheckMs, () => {
      this.#rechecks.delete(slot);
      this.#advance(owned);
    });
    this.#rechecks.add(slot);
  }

  #commitHandover(owned: OwnedSlot): void {
    const { record, revision, slot } = owned;
    if (record.next === null) return;
    const { owner, copy } = record.next;
    assert(owned.runningRequests === 0, 'a slot is handed over while none of its requests runs');
    owned.handover = {
      slot,
      revision,
      record: reassigned(record, { owner, copy }),
      needs: [owner, copy].filter((lease) => lease !== null && lease !== record.owner) as string[],
    };
    this.#writer.write(owned.handover);
  }

  #commitWithoutBackup(owned: OwnedSlot): void {
    if (owned.isChangingCopy) return;
    owned.isChangingCopy = true;
    const { record, revision, slot } = owned;
    this.#writer.write({ slot, revision, record: { ...record, copy: null }, needs: [] });
  }

  /**
   * Assigns the backup replica to another lease if the one that should hold it is silent. The silent lease stays in the record until
   * the new replica is complete.
   */
  #replaceSilent(owned: OwnedSlot): void {
    const { record, revision, slot } = owned;
    const { owner, copy } = record.next ?? record;
    const isSilent = (lease: string | null): boolean =>
      lease !== null && this.#senders.get(lease)?.isSilent === true;
    if (owned.isChangingCopy || this.#core.state(slot) === 'owned.handingOff') return;
    if (!isSilent(owner) && !isSilent(copy)) return;
    const next = isSilent(owner) ? record.owner : owner;
    const others = this.#serving.filter((lease) => lease !== next && !isSilent(lease));
    // Slots of one silent lease are spread over all others.
    const another = others[slot % others.length];
    if (another === undefined) return;
    owned.isChangingCopy = true;
    owned.replacement = another;
    this.#writer.write({
      slot,
      revision,
      record: { ...record, next: { owner: next, copy: another } },
      needs: [next, another].filter((lease) => lease !== record.owner),
    });
  }

  /**
   * The backup replica has responded before its replacement was complete, so it stays. Otherwise each short pause of a node would
   * move its replicas to other nodes, and that work could cause the next pause.
   */
  #keepBackup(owned: OwnedSlot): void {
    const { record, revision, slot, replacement } = owned;
    if (owned.isChangingCopy || this.#core.state(slot) === 'owned.handingOff') return;
    owned.replacement = null;
    if (record.next?.owner !== record.owner || record.next.copy !== replacement) return;
    owned.isChangingCopy = true;
    this.#writer.write({ slot, revision, record: { ...record, next: null }, needs: [] });
  }

  #changeDecided(change: SlotChange, now: Held<SlotRecord> | null, isRefused: boolean): void {
    const { slot } = change;
    const owned = this.#owned[slot];
    if (now === null) return;
    if (!isRefused) return this.#options.table.learn(slot, now);
    if (owned === undefined) return;
    if (change !== owned.handover) return void (owned.isChangingCopy = false);
    if (this.#core.state(slot) !== 'owned.handingOff') return;
    this.#dispatch(slot, { type: 'REFUSED' });
    // One of the leases in `next` has ended. The lease controller will change `next`. If it does not, the handover is tried again.
    this.#timers.setTimer(recheckMs * 4, () => {
      if (
        this.#owned[slot] === owned &&
        this.#core.state(slot) === 'owned.serving' &&
        owned.record.next !== null
      )
        this.#dispatch(slot, { type: 'MIGRATION_REQUESTED' });
    });
  }

  /**
   * Sends a changed session to the backup replica and to the leases in `next`. False: no other lease can hold a backup, so callers
   * need not wait.
   */
  #replicate(owned: OwnedSlot, session: Session): boolean {
    for (const track of owned.next) track.send(session);
    if (owned.copy !== null) owned.copy.send(session);
    else if (owned.isAlone || !this.#isAnotherServing) return false;
    else this.#awaitBackup(owned);
    return true;
  }

  #replicated(track: CopyTrack<OwnedSlot>, session: Session, version: number): void {
    const owned = track.source;
    if (track === owned.copy) {
      if (owned.isAwaitingCopy) this.#awaitingBackup.delete(owned);
      if (session.version === version) this.#runner.confirm(owned, session);
    }
    if (!owned.isWanted) return;
    this.#advance(owned);
    if (track === owned.copy && owned.replacement !== null) this.#keepBackup(owned);
  }

  /** Callers wait for a backup replica from now on, for a limited time. */
  #awaitBackup(owned: OwnedSlot): void {
    if (owned.isAwaitingCopy) return;
    const { clock, limits } = this.#options;
    const isOnlyHere = owned.copy === null && owned.hasAnswered;
    const { usual, onlyHere } = backupWaitFactor;
    owned.dueMs = clock.nowMs() + limits.copySilenceMs * (isOnlyHere ? onlyHere : usual);
    this.#awaitingBackup.add(owned);
  }

  /** Callers get their responses without a backup replica, because no other lease can hold one, or because they have waited too long. */
  #respondWithoutBackup(owned: OwnedSlot): void {
    if (owned.copy === null) this.#runner.copyAgain(owned);
    else this.#dispatch(owned.slot, { type: 'BACKUP_TIMEOUT' });
  }

  #senderTo(lease: string): BackupSender<OwnedSlot> {
    let sender = this.#senders.get(lease);
    if (sender === undefined) {
      const { clock, afterTurn, limits, sendCopies } = this.#options;
      const nodeId = nodeOfLease(lease);
      sender = new BackupSender<OwnedSlot>({
        lease,
        nodeId,
        clock,
        afterTurn,
        silenceMs: limits.copySilenceMs,
        send: (bytes, isUrgent, done) =>
          sendCopies(nodeId, bytes, isUrgent, (outcome) => this.together(() => done(outcome))),
        onCopied: (track, session, version) => this.#replicated(track, session, version),
        onScanned: (owned) => this.#advance(owned),
        onSilent: () => this.#backupIsSilent(lease),
      });
      this.#senders.set(lease, sender);
    }
    return sender;
  }

  /** A lease that holds a backup replica, or should get one, does not respond while callers wait for it. */
  #backupIsSilent(lease: string): void {
    for (const owned of this.#owned) {
      if (owned === undefined || owned.activeRequests === 0) continue;
      const isCopy = owned.copy?.lease === lease;
      if (isCopy && (owned.isAlone || !this.#isAnotherServing)) this.#respondWithoutBackup(owned);
      else if (isCopy || owned.next.some((track) => track.lease === lease)) {
        if (isCopy) this.#awaitBackup(owned);
        this.#replaceSilent(owned);
      }
    }
  }
}
