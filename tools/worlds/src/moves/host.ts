/** One process of the world `raft-moves`. It starts, stops and deletes replicas as a `GroupStore` does. */
import { runTask, type Task, wait } from '@cluster/core/support';
import {
  groupChannels,
  type LogStorage,
  type RaftChannel,
  type RaftConfigInput,
  type RecoveredLog,
  SnapshotFiles,
  type WriteAheadLog,
} from '@cluster/raft';
import { RaftReplica } from '@cluster/raft/internal';
import { GroupStorage, type OpenGroup } from '@cluster/raft/support';
import type { NodePorts, World } from '@cluster/sim';
import { LogWithoutReadBack } from '../raft/eviction.ts';
import type { GroupChecker } from './checker.ts';
import { moveInvariants } from './invariants.ts';

export interface MoveMutant {
  readonly name: string;
  /** Changes the log that replaces a tombstone. */
  readonly successor?: (log: RecoveredLog) => RecoveredLog;
  readonly removesFilesFirst?: true;
}

export interface HostOptions {
  readonly world: World;
  readonly name: string;
  readonly checkers: readonly GroupChecker[];
  readonly configOf: (groupId: number) => Partial<RaftConfigInput>;
  readonly mutant: MoveMutant | undefined;
}

export class Host {
  readonly log: WriteAheadLog;
  readonly #options: HostOptions;
  readonly #ports: NodePorts;
  readonly #snapshots: SnapshotFiles;
  readonly #storage: GroupStorage;
  readonly #channelOf: (groupId: number) => RaftChannel;
  readonly #open = new Map<number, { readonly replica: RaftReplica; readonly group: OpenGroup }>();
  readonly #busy = new Set<number>();
  #isReady = false;

  constructor(options: HostOptions, ports: NodePorts) {
    const { disk, clock } = ports;
    this.#options = options;
    this.#ports = ports;
    this.log = new LogWithoutReadBack({ disk, segmentBytes: 8192, growthBytes: 4096 });
    this.#snapshots = new SnapshotFiles({ disk });
    this.#storage = new GroupStorage({
      nodeId: options.name,
      log: this.log,
      snapshots: this.#snapshots,
      hasState: (_groupId, done) => done({ ok: true, value: false }),
      removeStates: (_groupIds, done) => done({ ok: true, value: undefined }),
    });
    this.#channelOf = groupChannels(ports.messages('raft'), { clock, lingerMs: 0 });
    this.#run(-1, this.#boot());
  }

  /** Whether a group can be started or deleted now. */
  isIdle(groupId: number): boolean {
    return this.#isReady && !this.#busy.has(groupId);
  }

  replica(groupId: number): RaftReplica | undefined {
    const replica = this.#open.get(groupId)?.replica;
    return replica?.isRunning ? replica : undefined;
  }

  /** Stops the replica first if it runs. */
  start(checker: GroupChecker, voters: readonly string[]): void {
    this.#run(checker.groupId, this.#start(checker, voters));
  }

  delete(checker: GroupChecker): void {
    this.#run(checker.groupId, this.#delete(checker));
  }

  #run(groupId: number, task: Task<void>): void {
    const { world, name } = this.#options;
    this.#busy.add(groupId);
    runTask(task, (outcome) => {
      this.#busy.delete(groupId);
      if (!outcome.ok) world.fail(moveInvariants.runs, `${name}: ${outcome.error.line}`);
    });
  }

  *#boot(): Task<void> {
    const { name, checkers } = this.#options;
    yield* this.#storage.finishDeletions();
    for (const checker of checkers) {
      const isDeleted = this.log.isDeleted(checker.groupId);
      checker.booted(name, isDeleted);
      if (isDeleted) yield* this.#checkNoFiles(checker.groupId);
    }
    this.#isReady = true;
  }

  *#stop(groupId: number): Task<void> {
    const open = this.#open.get(groupId);
    this.#open.delete(groupId);
    open?.replica.stop();
    if (open !== undefined) yield* open.group.close();
  }

  *#start(checker: GroupChecker, voters: readonly string[]): Task<void> {
    const { world, name, configOf } = this.#options;
    const { groupId } = checker;
    const { clock, seed, tracer } = this.#ports;
    yield* this.#stop(groupId);
    checker.starting(name);
    const group = yield* this.#storage.open(groupId);
    const replica: RaftReplica = new RaftReplica(
      { nodeId: name, groupId, voters: [...voters], ...configOf(groupId) },
      {
        ...group.ports,
        storage: this.#mutated(group.ports.storage),
        clock,
        tracer,
        seed: seed + world.steps,
        channel: checker.watch(name, this.#channelOf(groupId), () => replica),
        stateMachine: checker.stateMachine(name),
      },
    );
    this.#open.set(groupId, { replica, group });
    replica.onEvent((event) => checker.noteEvent(name, event));
    yield* wait<void>((done) => replica.start(done));
    checker.started(name);
  }

  *#delete(checker: GroupChecker): Task<void> {
    const { name, mutant } = this.#options;
    const { groupId } = checker;
    checker.deleting(name);
    yield* this.#stop(groupId);
    if (mutant?.removesFilesFirst) yield* wait<void>((done) => this.#snapshots.delete([groupId], done));
    yield* this.#storage.delete(groupId);
    checker.deleted(name);
    yield* this.#checkNoFiles(groupId);
  }

  *#checkNoFiles(groupId: number): Task<void> {
    const { world, name } = this.#options;
    const names = yield* wait<readonly string[]>((done) => this.#ports.disk.list('snapshots', done));
    const left = names.filter((file) => file.startsWith(groupId.toString(16).padStart(8, '0')));
    if (left.length > 0) world.fail(moveInvariants.atomicDeletion, `${name} still has ${left.join(', ')}`);
  }

  #mutated(storage: LogStorage): LogStorage {
    const successor = this.#options.mutant?.successor;
    if (successor === undefined) return storage;
    return {
      write: (groupId, write, done) => storage.write(groupId, write, done),
      recover: (groupId, done) =>
        storage.recover(groupId, (read) =>
          done(read.ok && this.log.isDeleted(groupId) ? { ok: true, value: successor(read.value) } : read),
        ),
    };
  }
}
