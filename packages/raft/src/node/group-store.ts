/** The replicas of one process that share a data directory: starting, listing, restarting and deleting them. */
import { lstat, readdir, rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { complete } from '@cluster/core';
import { fileDisk } from '@cluster/core/node';
import { fromDiskFailure } from '@cluster/core/node/support';
import { runTask, type Task, toPromise } from '@cluster/core/support';
import { calls } from '../arguments.ts';
import { groupInUse, storageClosed } from '../errors.ts';
import { GroupStorage } from '../group-storage.ts';
import type { RaftChannel, WithSimpleStateMachine } from '../ports.ts';
import type { Raft } from '../raft.ts';
import {
  type GroupStoreOptions,
  type LogFolder,
  type OpenDataDirectory,
  openDataDirectory,
} from './log-folder.ts';
import { type AnyPorts, type ReplicaOptions, type StartRaftPorts, startReplica } from './start-replica.ts';

/** The durable log and the snapshots of all groups of one process. */
export interface GroupStore extends AsyncDisposable {
  /**
   * Starts a replica of the group `groupId`, or restarts one that has stopped or failed. Stopping the replica leaves the store open for
   * the others. A deleted group starts as a new, empty replica, which needs `voters: []` and waits for the leader to add it.
   * It never removes a state machine's files, and is refused while those of a deleted replica may remain.
   *
   * @throws ClusterError `RAFT_GROUP_IN_USE` while the group runs, `RAFT_GROUP_DELETED`, or as `Raft.start` does.
   */
  start(config: ReplicaOptions, ports: WithSimpleStateMachine<StartRaftPorts>): Promise<Raft>;
  start(config: ReplicaOptions, ports: StartRaftPorts): Promise<Raft>;
  /** Stops all replicas that were started on this store, and releases the data directory. */
  stop(): Promise<void>;
}

/** A Raft group in a data directory. */
export interface StoredGroup {
  readonly groupId: number;
  /** `stopped` includes a replica that has failed, or has not been started since the store was opened. */
  readonly state: 'running' | 'stopped' | 'deleted';
}

/** A {@link GroupStore} whose groups come and go at run time. The starts and deletions of one group run in the order of the calls. */
export interface ManagedGroupStore extends GroupStore {
  /** Lists the groups in the data directory, ordered by ID. If the log is corrupt, it lists those in the intact part. */
  list(): Promise<readonly StoredGroup[]>;
  /** The running replica of a group. */
  get(groupId: number): Raft | undefined;
  /**
   * Stops a group's replica, and deletes its entries, its snapshots and {@link ManagedGroupStore.directoryOf}. A tombstone remains. After
   * a crash, the group is either intact or deleted. Idempotent.
   *
   * It does not change the membership, so remove this node from the group first. Await it before you create files for a new replica.
   *
   * @throws ClusterError `RAFT_ARGUMENT_INVALID`, `RAFT_LOG_DAMAGED`, `RAFT_STORAGE_CLOSED`, `RAFT_STORAGE_FAILED`, or a disk error.
   */
  delete(groupId: number): Promise<void>;
  /** The path of a directory for the files of a group's state machine. The store deletes it with the group, but does not create it. */
  directoryOf(groupId: number): string;
}

/**
 * Opens a data directory for several Raft groups. Their writes in one event loop turn share a flush. Their messages
 * share a connection if their channels come from {@link groupChannels}.
 *
 * @throws ClusterError `RAFT_DATA_LOCKED`
 */
export async function openGroupStore(options: GroupStoreOptions): Promise<ManagedGroupStore> {
  calls.check('openGroupStore', { dataDir: options?.dataDir, nodeId: options?.nodeId });
  const replicas = new Replicas(options, await openDataDirectory(options));
  await replicas.finishDeletions();
  const stop = (): Promise<void> => replicas.stop();
  return {
    start: (config: ReplicaOptions, ports: AnyPorts) => replicas.start({ ...config }, ports),
    list: () => replicas.list(),
    get: (groupId) => replicas.get(groupId),
    delete: (groupId) => replicas.delete(groupId),
    directoryOf: (groupId) => replicas.directoryOf(groupId),
    stop,
    [Symbol.asyncDispose]: stop,
  };
}

const run = <T>(task: Task<T>): Promise<T> => toPromise((done) => runTask(task, done));

class Replicas {
  readonly #directory: OpenDataDirectory;
  readonly #statesDir: string;
  readonly #storage: GroupStorage;
  // The replicas that hold their storage. One that has failed holds it until `stop()`.
  readonly #started = new Map<number, Raft>();
  // The end of each group's queue of starts and deletions.
  readonly #queues = new Map<number, Promise<unknown>>();
  readonly #removals = new Set<Promise<void>>();
  #isStopping = false;

  constructor({ dataDir, nodeId }: GroupStoreOptions, directory: OpenDataDirectory) {
    this.#directory = directory;
    this.#statesDir = resolve(dataDir, 'groups');
    this.#storage = new GroupStorage({
      nodeId,
      log: directory.ports.storage,
      snapshots: directory.ports.snapshots,
      hasState: (groupId, done) => void complete(() => exists(this.directoryOf(groupId)), done),
      removeStates: (groupIds, done) => void complete(() => this.#removeStates(groupIds), done),
    });
  }

  /** An error must not keep the other groups from starting. The call that it affects reports it. */
  finishDeletions(): Promise<void> {
    return run(this.#storage.finishDeletions()).catch(() => undefined);
  }

  async start(config: ReplicaOptions, ports: AnyPorts): Promise<Raft> {
    calls.check('start', { channel: ports?.channel, stateMachine: ports?.stateMachine });
    const { groupId = 0 } = config;
    return this.#enqueue(groupId, async () => {
      if (this.#running(groupId) !== undefined) throw groupInUse(groupId);
      await this.#stopReplica(groupId);
      const raft = await this.#startReplica(groupId, config, ports);
      if (!this.#isStopping) return raft;
      await raft.stop();
      throw storageClosed();
    });
  }

  async list(): Promise<readonly StoredGroup[]> {
    const { storage } = this.#directory.ports;
    const groups = await toPromise<ReadonlyMap<number, boolean>>((done) => storage.listGroups(done));
    return [...groups]
      .sort(([a], [b]) => a - b)
      .map(([groupId, isDeleted]) => ({
        groupId,
        state: isDeleted ? 'deleted' : this.#running(groupId) ? 'running' : 'stopped',
      }));
  }

  get(groupId: number): Raft | undefined {
    calls.check('get', { groupId });
    return this.#running(groupId);
  }

  async delete(groupId: number): Promise<void> {
    calls.check('delete', { groupId });
    await this.#enqueue(groupId, async () => {
      await this.#stopReplica(groupId);
      await run(this.#storage.delete(groupId));
    });
  }

  directoryOf(groupId: number): string {
    calls.check('directoryOf', { groupId });
    return join(this.#statesDir, String(groupId));
  }

  /** It does not wait for the queues: a start or a deletion may be waiting for disk space, and fails when the log is closed. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    const stops = await Promise.allSettled([...this.#started.values()].map((raft) => raft.stop()));
    await Promise.allSettled(this.#removals);
    await this.#directory.close();
    for (const stop of stops) if (stop.status === 'rejected') throw stop.reason;
  }

  #running(groupId: number): Raft | undefined {
    const raft = this.#started.get(groupId);
    return raft?.replica.isRunning ? raft : undefined;
  }

  #enqueue<T>(groupId: number, step: () => Promise<T>): Promise<T> {
    const result = (this.#queues.get(groupId) ?? Promise.resolve()).then(() => {
      if (this.#isStopping) throw storageClosed();
      return step();
    });
    const end: Promise<unknown> = result
      .catch(() => undefined)
      .then(() => this.#queues.get(groupId) === end && this.#queues.delete(groupId));
    this.#queues.set(groupId, end);
    return result;
  }

  async #stopReplica(groupId: number): Promise<void> {
    await this.#started.get(groupId)?.stop();
  }

  #startReplica(groupId: number, config: ReplicaOptions, ports: AnyPorts): Promise<Raft> {
    const { channel, detach } = detachable(ports.channel);
    const open = async (): Promise<LogFolder> => {
      const group = await run(this.#storage.open(groupId));
      const close = async (): Promise<void> => {
        detach();
        try {
          await run(group.close());
        } finally {
          this.#started.delete(groupId);
        }
      };
      return { ports: { ...this.#directory.ports, ...group.ports }, close };
    };
    return startReplica(config, { ...ports, channel }, open, (raft) => {
      if (this.#isStopping) throw storageClosed();
      this.#started.set(groupId, raft);
    });
  }

  async #removeStates(groupIds: readonly number[]): Promise<void> {
    if (this.#isStopping) throw storageClosed();
    const removal = removeDirectories(this.#statesDir, new Set(groupIds.map(String)));
    this.#removals.add(removal);
    await removal.finally(() => this.#removals.delete(removal));
  }
}

async function exists(path: string): Promise<boolean> {
  try {
    await lstat(path);
    return true;
  } catch (cause) {
    const error = fromDiskFailure(cause, `Cannot check for the files of a deleted Raft group in ${path}`);
    if (error.code === 'DISK_NOT_FOUND') return false;
    throw error;
  }
}

async function removeDirectories(parent: string, names: ReadonlySet<string>): Promise<void> {
  try {
    for (const name of await readdir(parent))
      if (names.has(name)) await rm(join(parent, name), { recursive: true, force: true });
  } catch (cause) {
    const error = fromDiskFailure(cause, `Cannot remove the files of a deleted Raft group from ${parent}`);
    if (error.code === 'DISK_NOT_FOUND') return;
    throw error;
  }
  await toPromise<void>((done) => fileDisk(parent).syncDirectory('', done));
}

/** A channel has no way to remove its listeners, which would keep a stopped replica and its log in memory. */
function detachable(inner: RaftChannel): { readonly channel: RaftChannel; readonly detach: () => void } {
  let receive: Parameters<RaftChannel['onMessage']>[0] | undefined;
  let lost: ((peer: string) => void) | undefined;
  const forwardMessage = (from: string, bytes: Uint8Array): void => receive?.(from, bytes);
  const forwardLoss = (peer: string): void => lost?.(peer);
  const channel: RaftChannel = {
    send: (...message) => inner.send(...message),
    onMessage: (listener) => {
      receive = listener;
      inner.onMessage(forwardMessage);
    },
    ...(inner.links && { links: inner.links }),
    ...(inner.onPeerLost && {
      onPeerLost: (listener: (peer: string) => void) => {
        lost = listener;
        inner.onPeerLost?.(forwardLoss);
      },
    }),
  };
  return { channel, detach: () => void (receive = lost = undefined) };
}
