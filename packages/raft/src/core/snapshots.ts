/**
 * A node's own snapshots (thesis 5.1): when one is taken, which log entries are dropped then, and how a snapshot from
 * the leader replaces log and state.
 */
import { type InstanceCheckpoint, MachineInstance, type Sink, Stepper } from '@cluster/core';
import type { Applying } from './applying.ts';
import type { SnapshotSource } from './sending.ts';
import { snapshotMachine } from './snapshot.machine.ts';
import { hasGrown, shortenedTo } from './snapshot-policy.ts';
import type { Shared } from './state.ts';
import type { SnapshotAnswer, SnapshotPiece } from './messages.ts';
import type { RaftEffect, RaftInput } from './inputs-and-effects.ts';
import type { SnapshotId, SnapshotMeta, SnapshotOutcome } from './types.ts';

type Out = Sink<RaftEffect>;
type Input<T extends RaftInput['type']> = Extract<RaftInput, { type: T }>;

/** A snapshot that is being received, or has been received and is not installed yet. */
interface Incoming {
  readonly id: SnapshotId;
  from: string;
  /** Number of bytes that are written. */
  end: number;
  writing: boolean;
  meta: SnapshotMeta | null;
}

export interface SnapshotsCheckpoint {
  readonly machine: InstanceCheckpoint | null;
  readonly latest: SnapshotId | null;
  readonly isTrusted: boolean;
  readonly isWanted: boolean;
  readonly notBeforeMs: number;
  readonly saved: SnapshotId | null;
  readonly incoming: Incoming | null;
  readonly beginSequence: number;
  readonly asked: readonly number[];
  readonly failure: string;
}

/** What the snapshots need from other parts of the core. */
export interface SnapshotHooks {
  /** The snapshots that are being sent to followers. */
  readonly inUse: () => readonly SnapshotId[];
  /** Indexes after which followers will need the log. These followers answer, and are catching up by a snapshot. */
  readonly needed: () => readonly number[];
  /** Called when a snapshot may be available to be sent. */
  readonly available: (nowMs: number, out: Out) => void;
  /** Called when a snapshot has replaced the entries that it covers. */
  readonly installed: (meta: SnapshotMeta, nowMs: number, out: Out) => void;
}

const stepper = new Stepper(snapshotMachine);
// After a failure, no snapshot is taken automatically for this time, because the cause will probably last.
const retryMs = 5000;

export class Snapshots implements SnapshotSource {
  readonly #shared: Shared;
  readonly #applying: Applying;
  readonly #hooks: SnapshotHooks;
  readonly #machine: MachineInstance<typeof snapshotMachine, RaftEffect>;
  #latest: SnapshotId | null = null;
  // False after a follower has found the latest snapshot damaged, until there is another one.
  #isTrusted = true;
  // A follower needs a snapshot.
  #isWanted = false;
  // No snapshot is taken automatically before this time.
  #notBeforeMs = 0;
  // A snapshot that is on the disk and that `keep` has to adopt; null between two inputs.
  #saved: SnapshotId | null = null;
  #incoming: Incoming | null = null;
  // The write after which the log on the disk begins after the snapshot.
  #beginSequence = 0;
  // The refs of calls that wait for a snapshot.
  #asked: number[] = [];
  // Why the last snapshot failed.
  #failure = '';

  constructor(shared: Shared, applying: Applying, hooks: SnapshotHooks) {
    this.#shared = shared;
    this.#applying = applying;
    this.#hooks = hooks;
    this.#machine = new MachineInstance('snapshot', stepper, (action, nowMs, out) =>
      this.#perform(action.type, nowMs, out),
    );
  }

  get latest(): SnapshotId | null {
    return this.#latest;
  }

  /** The state of the machine, e.g. `idle` or `receiving`. */
  get state(): string {
    return this.#machine.state;
  }

  get usable(): SnapshotId | null {
    const joinsLog = (this.#latest?.index ?? 0) >= this.#shared.log.base.index;
    return this.#isTrusted && joinsLog ? this.#latest : null;
  }

  start(latest: SnapshotId | null, nowMs: number, out: Out): void {
    const { log, config } = this.#shared;
    this.#latest = latest;
    // The process ended after the snapshot had arrived and before the log began after it.
    if (latest !== null && latest.index > log.base.index && !log.has(latest.index, latest.term)) {
      this.#shared.rebase({ index: latest.index, term: latest.term }, null, out);
    }
    if (latest !== null) out.emit({ type: 'keepSnapshots', ids: [latest] });
    this.#machine.start({ silenceMs: 4 * config.electionTimeoutMaxMs }, nowMs, out);
  }

  /** Called after every input and before entries are applied. Sends the machine the events that it waits for. */
  advance(nowMs: number, out: Out): void {
    const machine = this.#machine;
    const { isBusy, appliedIndex } = this.#applying;
    if (machine.in('idle')) {
      // A failure does not say what it is about, so no snapshot is taken while a received piece is still being written.
      const isWriting = this.#incoming?.writing === true;
      if (!isBusy && !isWriting && this.#isDue(nowMs)) machine.send({ type: 'WANTED' }, nowMs, out);
    } else if (machine.in('waiting')) {
      const isOvertaken = appliedIndex >= (this.#incoming?.id.index ?? 0);
      if (!isBusy) machine.send({ type: isOvertaken ? 'OVERTAKEN' : 'READY' }, nowMs, out);
    } else if (machine.in('beginningLog') && this.#shared.durability.completed >= this.#beginSequence) {
      machine.send({ type: 'LOG_BEGUN' }, nowMs, out);
    }
  }

  #isDue(nowMs: number): boolean {
    const { config } = this.#shared;
    const { appliedIndex } = this.#applying;
    if (!config.takesSnapshots || appliedIndex === 0) return false;
    if (this.#asked.length > 0) return true;
    if (nowMs < this.#notBeforeMs) return false;
    return this.#isWanted || hasGrown(this.#shared, appliedIndex, this.#latest);
  }

  /** A caller wants a snapshot now. */
  ask(ref: number, out: Out): void {
    const { appliedIndex } = this.#applying;
    const isThere = appliedIndex === 0 || this.usable?.index === appliedIndex;
    if (isThere) this.#answerCaller(ref, { status: 'taken', index: appliedIndex }, out);
    else this.#asked.push(ref);
  }

  /** The caller waits no longer. A snapshot may be taken all the same. */
  abandon(ref: number, out: Out): void {
    const before = this.#asked.length;
    this.#asked = this.#asked.filter((asked) => asked !== ref);
    if (this.#asked.length < before) this.#answerCaller(ref, { status: 'failed', reason: 'abandoned' }, out);
  }

  want(): void {
    this.#isWanted = this.usable === null;
  }

  distrust(id: SnapshotId): void {
    if (this.#latest !== null && isSame(id, this.#latest)) this.#isTrusted = false;
  }

  released(out: Out): void {
    this.#shorten(out);
  }

  imageTaken(nowMs: number, out: Out): void {
    this.#machine.send({ type: 'IMAGE_TAKEN' }, nowMs, out);
  }

  saved({ id }: Input<'SNAPSHOT_SAVED'>, nowMs: number, out: Out): void {
    this.#saved = id;
    this.#machine.send({ type: 'SAVED' }, nowMs, out);
    this.#saved = null;
  }

  failed({ reason }: Input<'SNAPSHOT_FAILED'>, nowMs: number, out: Out): void {
    this.#failure = reason;
    if (this.#incoming !== null) this.#incoming.writing = false;
    this.#machine.send({ type: 'FAILED' }, nowMs, out);
  }

  /** Takes a piece of a snapshot from the leader. @returns why a correct leader cannot have sent it; null if it is valid. */
  offered(from: string, piece: SnapshotPiece, nowMs: number, out: Out): string | null {
    const { snapshot: id, offset, bytes } = piece;
    const { log, commitIndex, durability } = this.#shared;
    if (offset + bytes.length > id.bytes) return 'pieceBeyondEnd';
    // This node has everything that the snapshot covers (thesis 5.1), or the snapshot is an old one.
    if (id.index <= commitIndex || log.has(id.index, id.term)) {
      if (durability.index >= id.index) this.#answer(from, id, id.bytes, 'done', out);
      return null;
    }
    const isOther = this.#incoming === null || !isSame(id, this.#incoming.id);
    const isOpen = this.#machine.in('idle') || this.#machine.in('receiving');
    if (isOther && isOpen && this.#incoming?.writing !== true) {
      this.#incoming = { id, from, end: 0, writing: false, meta: null };
      this.#machine.send({ type: 'OFFERED' }, nowMs, out);
    } else if (isOther) {
      this.#answer(from, id, 0, 'busy', out);
      return null;
    }
    this.#takePiece(from, piece, nowMs, out);
    return null;
  }

  #takePiece(from: string, { snapshot: id, offset, bytes }: SnapshotPiece, nowMs: number, out: Out): void {
    const incoming = this.#incoming;
    if (incoming === null) return;
    incoming.from = from;
    if (this.#machine.in('idle')) this.#machine.send({ type: 'OFFERED' }, nowMs, out);
    const isNext = this.#machine.in('receiving') && offset === incoming.end && bytes.length > 0;
    if (!isNext || incoming.writing) return this.#answer(from, id, incoming.end, 'more', out);
    incoming.writing = true;
    out.emit({ type: 'writePiece', id, offset, bytes });
  }

  pieceWritten({ id, end }: Input<'PIECE_WRITTEN'>, nowMs: number, out: Out): void {
    const incoming = this.#incoming;
    if (incoming === null || !isSame(id, incoming.id)) return;
    incoming.writing = false;
    incoming.end = end;
    this.#machine.send({ type: end === id.bytes ? 'COMPLETE' : 'PIECE_WRITTEN' }, nowMs, out);
    this.#answer(incoming.from, id, end, 'more', out);
  }

  checked({ id, meta }: Input<'SNAPSHOT_CHECKED'>, nowMs: number, out: Out): void {
    const incoming = this.#incoming;
    if (incoming === null || !isSame(id, incoming.id)) return;
    incoming.meta = meta;
    this.#machine.send({ type: meta === null ? 'REFUSED' : 'ACCEPTED' }, nowMs, out);
  }

  installed(nowMs: number, out: Out): void {
    this.#machine.send({ type: 'INSTALLED' }, nowMs, out);
  }

  fire(timer: string, nowMs: number, out: Out): boolean {
    return this.#machine.fire(timer, nowMs, out);
  }

  #perform(action: string, nowMs: number, out: Out): void {
    const shared = this.#shared;
    const incoming = this.#incoming;
    switch (action) {
      case 'takeImage':
        shared.holdsApplying = true;
        this.#isWanted = false;
        return out.emit({ type: 'takeSnapshot', meta: this.#meta() });
      case 'holdApplying':
        shared.holdsApplying = true;
        return;
      case 'resumeApplying':
        shared.holdsApplying = false;
        return;
      case 'keep':
        if (this.#saved === null) return;
        this.#adopt(this.#saved, nowMs, out);
        out.emit({ type: 'snapshotTaken', id: this.#saved });
        return this.#answerAsked({ status: 'taken', index: this.#saved.index }, out);
      case 'reportFailure':
        this.#incoming = null;
        this.#notBeforeMs = nowMs + retryMs;
        out.emit({ type: 'snapshotFailed', reason: this.#failure });
        return this.#answerAsked({ status: 'failed', reason: this.#failure }, out);
      case 'check':
        if (incoming !== null) out.emit({ type: 'checkSnapshot', id: incoming.id });
        return;
      case 'refuse':
        this.#incoming = null;
        if (incoming !== null) this.#answer(incoming.from, incoming.id, 0, 'refused', out);
        return;
      case 'adopt':
        this.#incoming = null;
        if (incoming !== null) this.#adopt(incoming.id, nowMs, out);
        return;
      case 'beginLog':
        return this.#beginLog(out);
      case 'install':
        if (incoming === null || incoming.meta === null) return;
        return out.emit({ type: 'installSnapshot', id: incoming.id, meta: incoming.meta });
      case 'finish':
        return this.#finish(nowMs, out);
      default:
        return;
    }
  }

  #meta(): SnapshotMeta {
    const { log, membership, identity } = this.#shared;
    const index = this.#applying.appliedIndex;
    const storages = identity.at(index);
    return {
      index,
      term: log.termAt(index) ?? 0,
      configuration: membership.at(index),
      sessions: this.#applying.sessionRecords(),
      ...(storages === null ? {} : { storages }),
    };
  }

  /**
   * Makes the log begin after the received snapshot. What the snapshot covers was committed, whether or not this node
   * had heard of it.
   */
  #beginLog(out: Out): void {
    const shared = this.#shared;
    const meta = this.#incoming?.meta;
    if (meta === undefined || meta === null) return;
    const { index, term } = meta;
    shared.commitIndex = Math.max(shared.commitIndex, index);
    shared.rebase({ index, term }, meta, out);
    this.#beginSequence = shared.durability.sequence;
  }

  #finish(nowMs: number, out: Out): void {
    const incoming = this.#incoming;
    if (incoming === null || incoming.meta === null) return;
    this.#incoming = null;
    const { id, meta, from } = incoming;
    this.#applying.load(meta.index, meta.sessions);
    this.#adopt(id, nowMs, out);
    this.#hooks.installed(meta, nowMs, out);
    out.emit({ type: 'snapshotInstalled', id });
    this.#answer(from, id, id.bytes, 'done', out);
  }

  /** Makes this the latest snapshot, unless there is a later one that can be trusted. */
  #adopt(id: SnapshotId, nowMs: number, out: Out): void {
    if (this.#latest === null || !this.#isTrusted || id.index > this.#latest.index) {
      this.#latest = id;
      this.#isTrusted = true;
    }
    this.#hooks.available(nowMs, out);
    this.#shorten(out);
  }

  /**
   * Drops log entries that the latest snapshot covers, except those that are still useful, and removes snapshots that
   * are no longer needed.
   */
  #shorten(out: Out): void {
    const latest = this.#latest;
    if (latest === null) return;
    const base = shortenedTo(this.#shared, latest, this.#hooks.needed());
    if (base !== null) this.#shared.rebase(base, null, out);
    out.emit({ type: 'keepSnapshots', ids: [latest, ...this.#hooks.inUse()] });
  }

  #answer(to: string, id: SnapshotId, offset: number, status: SnapshotAnswer['status'], out: Out): void {
    const { term, leaderId } = this.#shared;
    if (to !== leaderId) return;
    const { index } = id;
    this.#shared.sendWhenTermIsDurable(out, to, { type: 'snapshotAnswer', term, index, offset, status });
  }

  #answerAsked(outcome: SnapshotOutcome, out: Out): void {
    for (const ref of this.#asked.splice(0)) this.#answerCaller(ref, outcome, out);
  }

  #answerCaller(ref: number, outcome: SnapshotOutcome, out: Out): void {
    out.emit({ type: 'snapshotEnded', ref, outcome });
  }

  checkpoint(): SnapshotsCheckpoint {
    return {
      machine: this.#machine.started ? this.#machine.checkpoint() : null,
      latest: this.#latest,
      isTrusted: this.#isTrusted,
      isWanted: this.#isWanted,
      notBeforeMs: this.#notBeforeMs,
      saved: this.#saved,
      incoming: this.#incoming && { ...this.#incoming },
      beginSequence: this.#beginSequence,
      asked: [...this.#asked],
      failure: this.#failure,
    };
  }

  restore(from: SnapshotsCheckpoint): void {
    if (from.machine !== null) this.#machine.restore(from.machine);
    this.#latest = from.latest;
    this.#isTrusted = from.isTrusted;
    this.#isWanted = from.isWanted;
    this.#notBeforeMs = from.notBeforeMs;
    this.#saved = from.saved;
    this.#incoming = from.incoming && { ...from.incoming };
    this.#beginSequence = from.beginSequence;
    this.#asked = [...from.asked];
    this.#failure = from.failure;
  }
}

const isSame = (a: SnapshotId, b: SnapshotId): boolean =>
  a.index === b.index && a.term === b.term && a.bytes === b.bytes && a.crc === b.crc;
