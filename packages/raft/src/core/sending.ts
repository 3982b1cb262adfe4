/**
 * Snapshots on their way to followers (thesis 5.1). Each has a machine of its own, and a note of how much the follower
 * has received.
 */
import { type InstanceCheckpoint, MachineInstance, type Sink, Stepper } from '@cluster/core';
import { sendingMachine } from './sending.machine.ts';
import type { Shared } from './state.ts';
import type { SnapshotAnswer } from './messages.ts';
import type { RaftEffect, RaftInput } from './inputs-and-effects.ts';
import type { SnapshotId } from './types.ts';

type Out = Sink<RaftEffect>;
type Machine = MachineInstance<typeof sendingMachine, RaftEffect>;
type Read = Extract<RaftInput, { type: 'SNAPSHOT_READ' }>;

interface SnapshotTransfer {
  /** The snapshot that is sent; null while there is none that the log continues. */
  id: SnapshotId | null;
  /** Number of bytes that the follower has received. */
  offset: number;
  /** When the last piece was requested from the disk. */
  readMs: number;
  /** Pieces sent since the follower's last answer. */
  unanswered: number;
  /** Answers since the last piece that show that the piece has not arrived. */
  unmoved: number;
  readonly machine: Machine;
}

/** What the sender needs from the node's own snapshots. */
export interface SnapshotSource {
  /** A snapshot that the log continues and that no follower has found damaged; null if there is none. */
  readonly usable: SnapshotId | null;
  /** Asks for a snapshot to be taken as soon as possible. */
  want(): void;
  distrust(id: SnapshotId): void;
  /** A snapshot is not needed for sending any more. */
  released(out: Out): void;
}

export type SendingCheckpoint = readonly {
  readonly peer: string;
  readonly id: SnapshotId | null;
  readonly offset: number;
  readonly readMs: number;
  readonly unanswered: number;
  readonly unmoved: number;
  readonly machine: InstanceCheckpoint;
}[];

const stepper = new Stepper(sendingMachine);
const noBytes = new Uint8Array(0);
// After this many pieces in a row without an answer, the follower counts as silent, and nothing is kept for it.
const unansweredMax = 2;
// With every heartbeat the follower reports how much it has. After this many reports without the piece, the piece was
// lost, or will not be written for a long time.
const unmovedMax = 3;
// After this many election timeouts a chunk is resent even on a busy link, which other traffic may never leave idle.
const inFlightTimeoutsMax = 20;
const noSnapshot: SnapshotId = { index: 0, term: 0, bytes: 0, crc: 0 };

export class Sending {
  readonly #shared: Shared;
  readonly #source: () => SnapshotSource;
  readonly #transfers = new Map<string, SnapshotTransfer>();

  constructor(shared: Shared, source: () => SnapshotSource) {
    this.#shared = shared;
    this.#source = source;
  }

  /** The snapshots that are being sent. */
  get inUse(): readonly SnapshotId[] {
    return [...this.#transfers.values()].flatMap(({ id }) => id ?? []);
  }

  /** The snapshots that are being sent to followers that answer. The log entries after them will be needed. */
  get awaited(): readonly SnapshotId[] {
    return [...this.#transfers.values()].flatMap((transfer) =>
      isSilent(transfer) ? [] : (transfer.id ?? []),
    );
  }

  begin(peer: string, nowMs: number, out: Out): void {
    const { snapshotPieceBytes, snapshotBytesPerSecondMax, electionTimeoutMaxMs } = this.#shared.config;
    const machine = this.#machineOf(peer);
    this.#transfers.set(peer, { id: null, offset: 0, readMs: nowMs, unanswered: 0, unmoved: 0, machine });
    const paceMs = Math.ceil((snapshotPieceBytes * 1000) / snapshotBytesPerSecondMax);
    const answerMs = Math.round(electionTimeoutMaxMs * this.#shared.links.scale(peer));
    machine.start({ answerMs, paceMs }, nowMs, out);
    this.snapshotAvailable(nowMs, out);
  }

  end(peer: string, out: Out): void {
    const transfer = this.#transfers.get(peer);
    if (transfer === undefined) return;
    transfer.machine.stop(out);
    this.#transfers.delete(peer);
    this.#source().released(out);
  }

  /** A snapshot may be available now for followers that wait for one. */
  snapshotAvailable(nowMs: number, out: Out): void {
    const { usable } = this.#source();
    if (usable === null) return;
    for (const transfer of this.#transfers.values()) {
      // A silent follower gets the latest snapshot once it answers again.
      if (isSilent(transfer) && transfer.id !== usable)
        transfer.machine.send({ type: 'OUTGROWN' }, nowMs, out);
      if (!transfer.machine.in('lacking')) continue;
      transfer.id = usable;
      transfer.offset = 0;
      transfer.machine.send({ type: 'SNAPSHOT_THERE' }, nowMs, out);
    }
  }

  /** Asks how much the follower has received, and tells it that this node leads. */
  heartbeat(peer: string, out: Out): void {
    const transfer = this.#transfers.get(peer);
    if (transfer === undefined) return;
    const { id, offset } = transfer;
    this.#send(peer, id ?? noSnapshot, id === null ? 0 : offset, noBytes, out);
  }

  /**
   * Called at every heartbeat. If followers still wait for a snapshot, asks for one again, because the last attempt may
   * have failed.
   */
  repeat(): void {
    if ([...this.#transfers.values()].some(({ machine }) => machine.in('lacking'))) this.#source().want();
  }

  read({ to, id, offset, bytes }: Read, nowMs: number, out: Out): void {
    const transfer = this.#transfers.get(to);
    if (transfer === undefined || transfer.id?.index !== id.index || transfer.id.crc !== id.crc) return;
    if (bytes !== null) this.#send(to, id, offset, bytes, out);
    transfer.machine.send({ type: bytes === null ? 'UNREADABLE' : 'SENT' }, nowMs, out);
  }

  /** The follower has the snapshot of this index, but the log now begins after it. */
  outgrown(peer: string, index: number, nowMs: number, out: Out): void {
    const transfer = this.#transfers.get(peer);
    if (transfer?.id?.index !== index) return;
    transfer.machine.send({ type: 'OUTGROWN' }, nowMs, out);
    this.snapshotAvailable(nowMs, out);
  }

  answered(peer: string, { index, offset, status }: SnapshotAnswer, nowMs: number, out: Out): void {
    const transfer = this.#transfers.get(peer);
    if (transfer === undefined) return;
    transfer.unanswered = 0;
    if (transfer.id?.index !== index || status === 'busy') return;
    if (status === 'refused') return transfer.machine.send({ type: 'REFUSED' }, nowMs, out);
    const moved = offset !== transfer.offset;
    transfer.offset = Math.min(offset, transfer.id.bytes);
    if (transfer.offset === transfer.id.bytes) transfer.machine.send({ type: 'ALL_THERE' }, nowMs, out);
    else if (moved) transfer.machine.send({ type: 'MOVED', tookMs: nowMs - transfer.readMs }, nowMs, out);
    else if (!this.#mayBeInFlight(peer, transfer, nowMs) && ++transfer.unmoved === unmovedMax)
      transfer.machine.send({ type: 'MISSED' }, nowMs, out);
  }

  fire(timer: string, nowMs: number, out: Out): boolean {
    for (const [peer, transfer] of this.#transfers) {
      const { machine } = transfer;
      if (!machine.pendingTimers().some((pending) => pending.timer === timer)) continue;
      if (!machine.in('awaitingAnswer') || !this.#mayBeInFlight(peer, transfer, nowMs))
        return machine.fire(timer, nowMs, out);
      out.emit({ type: 'setTimer', timer, delayMs: machine.context.answerMs });
      return true;
    }
    return false;
  }

  /** Resending a chunk that is still in flight would only congest a slow link further. */
  #mayBeInFlight(peer: string, { readMs }: SnapshotTransfer, nowMs: number): boolean {
    const { links, config } = this.#shared;
    if (nowMs - readMs > inFlightTimeoutsMax * config.electionTimeoutMaxMs) return false;
    const waitedMs = links.waitedMs(peer, readMs, nowMs);
    const wasBusy = waitedMs < nowMs - readMs;
    return waitedMs < links.roundTripMs(peer) + (wasBusy ? config.electionTimeoutMaxMs : 0);
  }

  #machineOf(peer: string): Machine {
    return new MachineInstance(`sending:${peer}`, stepper, (action, nowMs, out) =>
      this.#perform(peer, action.type, nowMs, out),
    );
  }

  #perform(peer: string, action: string, nowMs: number, out: Out): void {
    const transfer = this.#transfers.get(peer);
    if (transfer === undefined) return;
    const { id, offset } = transfer;
    switch (action) {
      case 'wantSnapshot':
        transfer.id = null;
        return this.#source().want();
      case 'giveUpSnapshot':
        if (id !== null) this.#source().distrust(id);
        return;
      case 'readPiece': {
        if (id === null) return;
        transfer.unanswered++;
        transfer.unmoved = 0;
        transfer.readMs = nowMs;
        const length = Math.min(this.#shared.config.snapshotPieceBytes, id.bytes - offset);
        return out.emit({ type: 'readSnapshot', to: peer, id, offset, length });
      }
      default:
        return;
    }
  }

  #send(peer: string, snapshot: SnapshotId, offset: number, bytes: Uint8Array, out: Out): void {
    const { term } = this.#shared;
    this.#shared.send(out, peer, { type: 'snapshotPiece', term, snapshot, offset, bytes });
  }

  checkpoint(): SendingCheckpoint {
    return [...this.#transfers].map(([peer, { machine, ...columns }]) => ({
      peer,
      ...columns,
      machine: machine.checkpoint(),
    }));
  }

  restore(from: SendingCheckpoint): void {
    this.#transfers.clear();
    for (const { peer, machine: saved, ...columns } of from) {
      const machine = this.#machineOf(peer);
      machine.restore(saved);
      this.#transfers.set(peer, { ...columns, machine });
    }
  }
}

const isSilent = ({ unanswered }: SnapshotTransfer): boolean => unanswered > unansweredMax;
