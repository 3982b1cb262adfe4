/**
 * Opens, closes and deletes the groups that share a write-ahead log and a snapshot directory.
 *
 * The tombstone in the log decides whether a group is deleted. It is durable before any file is removed, and all files are durably gone
 * before a successor replaces it. So after a crash a group is either intact or deleted, and a successor never sees the former files.
 */
import { type Done, type Task, wait } from '@cluster/core';
import type { LogStorage, SnapshotStorage } from './ports.ts';
import { SnapshotFence } from './snapshots/fence.ts';
import type { SnapshotFiles } from './snapshots/snapshot-files.ts';
import type { WriteAheadLog } from './wal/write-ahead-log.ts';

/** The storage that the groups of a node share. */
export interface GroupStorageOptions {
  readonly nodeId: string;
  readonly log: WriteAheadLog;
  readonly snapshots: SnapshotFiles;
  /** Durably removes what the state machines of these groups have stored, if anything. */
  readonly removeStates: (groupIds: readonly number[], done: Done<void>) => void;
}

/** The storage ports of one replica, from its start to its stop. */
export interface OpenGroup {
  readonly ports: { readonly storage: LogStorage; readonly snapshots: SnapshotStorage };
  /** Call it once, after the replica has stopped. The group can then be opened again, or deleted. */
  close(): Task<void>;
}

/** The storage of a `GroupStore`, without Node's APIs. For each group, the caller runs one operation at a time. */
export class GroupStorage {
  readonly #options: GroupStorageOptions;

  constructor(options: GroupStorageOptions) {
    this.#options = options;
  }

  /** Removes the files that a crash during a deletion has left. Call it before any group is opened. */
  *finishDeletions(): Task<void> {
    const { log } = this.#options;
    const groups = yield* wait<ReadonlyMap<number, boolean>>((done) => log.listGroups(done));
    const deleted = [...groups.keys()].filter((groupId) => log.isDeleted(groupId));
    if (deleted.length > 0) yield* this.#removeFiles(deleted);
  }

  *open(groupId: number): Task<OpenGroup> {
    const { log, snapshots } = this.#options;
    if (log.isDeleted(groupId)) yield* this.#removeFiles([groupId]);
    const fence = new SnapshotFence(snapshots);
    return {
      ports: { storage: log, snapshots: fence },
      *close() {
        log.release(groupId);
        yield* wait<void>((done) => fence.close(done));
        yield* wait<void>((done) => snapshots.release(groupId, done));
      },
    };
  }

  /** The group must not be open. */
  *delete(groupId: number): Task<void> {
    const { log, nodeId } = this.#options;
    yield* wait<void>((done) => log.delete(groupId, nodeId, done));
    yield* this.#removeFiles([groupId]);
  }

  *#removeFiles(groupIds: readonly number[]): Task<void> {
    const { snapshots, removeStates } = this.#options;
    yield* wait<void>((done) => snapshots.delete(groupIds, done));
    yield* wait<void>((done) => removeStates(groupIds, done));
  }
}
