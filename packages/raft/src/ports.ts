/** What a replica needs from outside. Ports use callbacks, so that the simulator can control the order of events. */
import type { Clock, Done, Logger, MarkShared, Metrics, Recording, Tracer, WallClock } from '@cluster/core';
import type {
  AppliedEntry,
  Entry,
  HardState,
  LogBase,
  SessionChange,
  SessionRecord,
  SnapshotId,
  SnapshotMeta,
} from './core/types.ts';
import type { StorageRecord } from './core/storages.ts';

/**
 * Carries messages between the replicas of a group. It may lose, delay, duplicate and reorder them, but it has to name
 * the true sender. Bytes given to `send` do not change afterwards. `receive` copies what it keeps of its bytes before
 * it returns.
 */
export interface RaftChannel {
  send(to: string, bytes: Uint8Array): void;
  /** Called once, before anything is sent. */
  onMessage(receive: (from: string, bytes: Uint8Array) => void): void;
  /**
   * Registers a listener for broken connections, if the channel can notice them. The death of a leader's process is
   * then noticed at once, and not only after an election timeout. A false report does no harm: it costs one request to
   * the other voters.
   */
  onPeerLost?(lost: (peer: string) => void): void;
}

/**
 * Committed entries and session changes, in order of their index. The batch can be applied in this order: opened
 * sessions, entries, closed sessions.
 */
export interface ApplyBatch {
  readonly entries: readonly AppliedEntry[];
  readonly sessions: readonly SessionChange[];
  /** This batch applies the log up to this index. Store it in the same transaction as the effects of the entries. */
  readonly lastIndex: number;
}

/**
 * The state that the log drives. It has to be deterministic: the same entries in the same order give the same state and
 * results everywhere. All of a batch, `lastIndex` included, becomes durable together or not at all.
 */
export interface StateMachine {
  /**
   * Reports what the state machine holds. For each open session these are the results of at least its highest 256
   * sequences, and `lastIndex`: the index of its latest entry, or of its opening if it has none.
   */
  restore(done: Done<{ readonly appliedIndex: number; readonly sessions: readonly SessionRecord[] }>): void;
  /**
   * Applies a batch, and returns one result per entry. Only one batch is applied at a time, and it never holds a
   * duplicate of a session's command. Each command has its own `ArrayBuffer`, unless `sharedCommands` is set.
   * A command that the application refuses also has a result: an error here stops the replica.
   */
  apply(batch: ApplyBatch, done: Done<readonly Uint8Array[]>): void;
  /**
   * Saves one copy per command: `apply` gets views of the Raft log's memory. The state machine must then respect
   * `byteOffset`, and must not modify, transfer or retain a command. Default: false.
   */
  readonly sharedCommands?: boolean | undefined;
  /** Without images there are no snapshots, and the log is never shortened. */
  readonly images?: StateImages | undefined;
}

/**
 * A deterministic state machine that the replica rebuilds at every start, from its latest snapshot and the Raft log.
 * It must be empty when the replica starts. Each method may be async; only one call is in flight at a time.
 */
export interface SimpleStateMachine {
  /**
   * Applies one committed command. The return value is the `result` of `propose()`; nothing means an empty result.
   * Throwing stops the replica, and every replica gets the same command. So reject a command by returning a result.
   */
  apply(command: Uint8Array): Uint8Array | void | PromiseLike<Uint8Array | void>;
  /** Serializes the whole state. If it throws, no snapshot is taken this time, and the replica continues. */
  snapshot(): Uint8Array | PromiseLike<Uint8Array>;
  /** Replaces the whole state with what `snapshot()` returned, on this node or on the leader. Throwing stops the replica. */
  restore(bytes: Uint8Array): unknown;
}

/** Bytes in order, one piece at a time. */
export interface ByteSource {
  /** Returns the next piece, of any length; null at the end. After an error, the earlier pieces are worthless. */
  next(done: Done<Uint8Array | null>): void;
  /** The reader needs no more. Called once, also after the end and after an error. */
  close(): void;
}

/** Reads the whole state at one index out of a state machine, and puts it into another. */
export interface StateImages {
  /**
   * Makes an image of the state after the last batch. Call `done` as soon as a further batch cannot change the image
   * any more. No batch is applied before that. The bytes may be read much later. An error only means that there is no
   * snapshot this time.
   */
  take(done: Done<ByteSource>): void;
  /**
   * Replaces the whole state by an image. `meta.index` is the applied index afterwards, and `meta.sessions` are the
   * open sessions. The new state becomes durable whole or not at all, as a batch does. An error, also one of the
   * source, stops the replica.
   */
  install(meta: SnapshotMeta, image: ByteSource, done: Done<void>): void;
}

/** What a log held when it was opened. */
export interface RecoveredLog {
  /** `{ term: 0, vote: null }` for a new group. */
  readonly hardState: HardState;
  /** The last entry before the log begins; `{ index: 0, term: 0 }` for a log that was never shortened. */
  readonly base: LogBase;
  /** All entries after the base, without a gap. */
  readonly entries: readonly Entry[];
  /**
   * The latest record of the storage itself; null for a new storage or one of an older release. A storage that keeps no
   * such record leaves this out. It is then identified by its log alone, and nobody notices if it is replaced by an
   * older copy.
   */
  readonly storage?: StorageRecord | null;
}

/**
 * One atomic write to a log. Its steps are made in this order: set term and vote, drop what a snapshot covers, cut off
 * the entries after `truncateAfter`, append.
 */
export interface LogWrite {
  readonly hardState: HardState | null;
  /**
   * Everything up to this entry is dropped. The entries after it are dropped too, unless the log has an entry with this
   * index and term.
   */
  readonly base: LogBase | null;
  readonly truncateAfter: number | null;
  readonly entries: readonly Entry[];
  /** Replaces the storage's record of itself. Present only together with `hardState`. */
  readonly storage?: StorageRecord;
}

/** Stores the logs of one or several groups. */
export interface LogStorage {
  /** Returns what a group's log holds. Called once for each group, before its first write. */
  recover(groupId: number, done: Done<RecoveredLog>): void;
  /**
   * Completes when this write, and all writes before it, will survive a loss of power. Writes complete in the order in
   * which they were made. After an error nothing is written any more, and every later write fails.
   */
  write(groupId: number, write: LogWrite, done: Done<void>): void;
}

/** A snapshot on the disk. */
export interface StoredSnapshot {
  readonly id: SnapshotId;
  readonly meta: SnapshotMeta;
}

/**
 * Stores the snapshots of one or several groups. For each group there is at most one `save` and one `receive` at a
 * time. Pieces of any snapshot may be read meanwhile.
 */
export interface SnapshotStorage {
  /**
   * Returns the latest snapshot of a group, null if there is none, and removes unfinished ones. Called once for each
   * group, before anything else.
   */
  recover(groupId: number, done: Done<StoredSnapshot | null>): void;
  /** Completes when the snapshot will survive a loss of power. The image is closed in any case. */
  save(groupId: number, meta: SnapshotMeta, image: ByteSource, done: Done<StoredSnapshot>): void;
  /** Reads bytes of a stored snapshot, to be sent. */
  read(groupId: number, id: SnapshotId, offset: number, length: number, done: Done<Uint8Array>): void;
  /** Opens the image within a snapshot. It is checked while it is read: a wrong checksum gives an error instead of the end. */
  open(groupId: number, id: SnapshotId, done: Done<ByteSource>): void;
  /** Stores bytes of a snapshot that another node sends, in order. Offset 0 begins a new one. */
  receive(groupId: number, id: SnapshotId, offset: number, bytes: Uint8Array, done: Done<void>): void;
  /**
   * Called when all bytes have been received. Checks them, and completes when the snapshot will survive a loss of
   * power. If the check fails, the snapshot is removed.
   */
  accept(groupId: number, id: SnapshotId, done: Done<StoredSnapshot>): void;
  /**
   * Removes all other snapshots of the group, except newer ones. A newer one has arrived since the call was decided,
   * and the replica will learn of it.
   */
  keepOnly(groupId: number, ids: readonly SnapshotId[], done: Done<void>): void;
}

/** Everything that a replica needs from outside. */
export interface RaftPorts {
  readonly clock: Clock;
  readonly channel: RaftChannel;
  readonly storage: LogStorage;
  readonly stateMachine: StateMachine;
  /** Stores snapshots. Without it, or without the state machine's `images`, the log is never shortened. */
  readonly snapshots?: SnapshotStorage | undefined;
  /** Seed of the random election timeouts. It has to differ between nodes. */
  readonly seed: number;
  /**
   * Runs a function after the present turn of the event loop, e.g. `queueMicrotask`. All proposals of one turn then
   * share one round of messages and one flush, and all its reads share one round. Without it the first proposal of a
   * turn goes alone, and the others wait for it.
   */
  readonly afterTurn?: ((run: () => void) => void) | undefined;
  /**
   * Runs a function after everything that has arrived by now has been received; on Node: `setImmediate` within
   * `setImmediate`. If several proposals are made in one turn, they wait for those that arrive meanwhile.
   * Without it they do not wait.
   */
  readonly afterPoll?: ((run: () => void) => void) | undefined;
  /** Keeps the state machine from transferring the log's memory to a thread; on Node: `markShared` of `@cluster/core/node`. */
  readonly markShared?: MarkShared | undefined;
  /** Shows when the monotonic clock stood still. Without it there are no lease reads. */
  readonly wallClock?: WallClock | undefined;
  readonly logger?: Logger | undefined;
  readonly metrics?: Metrics | undefined;
  readonly tracer?: Tracer | undefined;
  /** Backs `dumpTrace()` and `inspectUrl`. `startRaft` creates it from the options `trace` and `inspect`. */
  readonly recording?: Recording | undefined;
}

/** Ports that have a {@link SimpleStateMachine} in place of the `StateMachine` port. */
export type WithSimpleStateMachine<Ports> = Omit<Ports, 'stateMachine'> & {
  readonly stateMachine: SimpleStateMachine;
};
