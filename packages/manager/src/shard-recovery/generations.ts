/**
 * A host's part in the recovery of shards. It also follows the catalogue without a coordinator: it sets aside a replica of another
 * generation, and installs a staged log whose ID has been recorded.
 *
 * The catalogue is always confirmed while the replica is held, and after its log ID was read. A generation runs only after it was
 * recorded, so a replica that differs from such a catalogue cannot be the newer of the two.
 */
import { describeError, type TimerHandle } from '@cluster/core';
import type { CompleteContext } from '../context.ts';
import { Deadline } from '../deadline.ts';
import { codeOf, managerError } from '../errors.ts';
import type { ReplicaExtent, SurvivorReport } from '../messaging/recovery-schemas.ts';
import { numberedShard } from '../replication/catalogue/catalogue.ts';
import type { CatalogueComponent } from '../replication/catalogue/ports.ts';
import { mainGroup } from '../replication/durable-state.ts';
import type { HeldReplica, ShardFiles, ShardHostComponent } from '../replication/hosting/ports.ts';
import type { CompleteLog } from '../replication/ports.ts';
import { groupsSetAside, LogCopy, SetAside, type StagedLog } from './set-aside-adapter.ts';

export interface GenerationsOptions {
  readonly context: CompleteContext;
  readonly catalogue: CatalogueComponent;
  readonly shardHost: ShardHostComponent;
  readonly logs: ReadonlyMap<number, CompleteLog>;
  readonly files: ShardFiles;
  readonly groups: readonly number[];
}

const confirmMs = 5000;
const quorumProbeMs = 3000;
/** A failed attempt may have copied a whole database. */
const retryMs = { unconfirmed: 1000, failed: 30_000 };
/** The most that a copy leaves free for the other groups. */
const reservedBytes = 32 * 1024 * 1024;
const noExtent: ReplicaExtent = { log: null, lastIndex: 0, lastTerm: 0, voters: [], isCorrupt: false };

export class Generations {
  readonly #options: GenerationsOptions;
  readonly #timers = new Map<number, TimerHandle>();
  /** By group: the catalogue's log ID and the replica's, when they were last compared. */
  readonly #compared = new Map<number, string>();
  readonly #mayHaveStaged = new Set<number>();
  /** The replicas that were closed here, and have not been set aside or reopened because of an error. */
  readonly #closed = new Map<number, ReplicaExtent>();
  /** The stored log ID of each removed replica that has never committed one. */
  readonly #uncommitted = new Map<number, string>();
  #resumeTimer: TimerHandle | null = null;
  #isStopped = false;

  constructor(options: GenerationsOptions) {
    this.#options = options;
    const { catalogue, groups, logs } = options;
    catalogue.onChange(() => groups.forEach((group) => this.#compare(group)));
    for (const group of groups) {
      logs.get(group)?.onEvent(() => this.#compare(group));
      this.#compare(group);
    }
    this.#resumeOrRetry();
  }

  stop(): void {
    this.#isStopped = true;
    this.#resumeTimer?.cancel();
    for (const timer of this.#timers.values()) timer.cancel();
  }

  /**
   * A shard's first leader may fail before its log ID is committed, and its successor draws another. If the shard then removes that replica,
   * no leader overwrites its entries, and none can permit its deletion. It is set aside, unless its stored ID has changed by then.
   */
  noteUncommittedLog(group: number, log: string): void {
    this.#uncommitted.set(group, log);
    this.#schedule(group, 0);
  }

  async report(group: number): Promise<Pick<SurvivorReport, 'has' | 'replicas'>> {
    const { shardHost } = this.#options;
    const log = this.#logOf(group);
    const hasQuorum =
      log.status().lastIndex > 0 &&
      (await log.barrier({ timeoutMs: quorumProbeMs }).then(
        () => true,
        () => false,
      ));
    return shardHost.exclusively(group, async (replica) => {
      const kept = (await this.#setAside(group).list()).filter((entry) => entry.type === 'kept');
      const state = shardHost.stateOf(group);
      const isInMemory = state === 'absent' || state === 'open' || log.hasFailed();
      const extent = isInMemory ? this.#runningExtent(group) : await this.#close(group, replica);
      // Its state must remain `failed`, unless it opens now.
      if (!isInMemory && state === 'failed') await replica.open().catch(() => undefined);
      const { admission, isLogIncomplete } = log.status();
      const canVote = state === 'open' && admission === 'member' && !isLogIncomplete;
      return {
        replicas: extent.lastIndex > 0 ? [{ ...extent, directory: null }, ...kept] : kept,
        has: hasQuorum ? 'quorum' : canVote ? 'vote' : 'nothing',
      };
    });
  }

  /** Ends the local replica of this generation. A node outside the main group cannot confirm that, and relies on the log ID. */
  fence(group: number, generation: number, log: string): Promise<void> {
    const { shardHost } = this.#options;
    return shardHost.exclusively(group, async (replica) => {
      if (this.#logOf(mainGroup).position().standing === 'none') {
        if (this.#runningExtent(group).log !== log) return;
      } else if ((await this.#confirmed(group, replica))?.generation !== generation)
        throw managerError('MANAGER_ROSTER_CHANGED', 'Another recovery has replaced the shard.');
      // The former recovery must not start its log after this one has chosen its source.
      for (const entry of await this.#setAside(group).list())
        if (entry.type === 'staged' && entry.generation < generation)
          await this.#setAside(group).discard(entry);
      if (shardHost.stateOf(group) === 'absent') return;
      await this.#retire(group, replica);
      await this.#openSuccessor(replica);
    });
  }

  stage(
    group: number,
    staged: StagedLog,
    write: (log: LogCopy, setAside: SetAside) => Promise<void>,
  ): Promise<void> {
    return this.#options.shardHost.exclusively(group, async () => {
      const setAside = this.#setAside(group);
      await setAside.stage(staged, (log) => write(log, setAside));
      this.#mayHaveStaged.add(group);
      this.#schedule(group, 0);
    });
  }

  /** Makes this node's replica and staged logs agree with the catalogue. */
  reconcile(group: number): Promise<void> {
    const { shardHost } = this.#options;
    return shardHost.exclusively(group, async (replica) => {
      const own = (this.#closed.get(group) ?? this.#runningExtent(group)).log;
      const { generation = 0, log = null } = (await this.#confirmed(group, replica)) ?? {};
      if (log === null) return;
      const setAside = this.#setAside(group);
      const staged = (await setAside.list()).filter((entry) => entry.type === 'staged');
      const recorded = staged.find((entry) => entry.log === log);
      // After a crash, the log may be installed already, and may have taken writes.
      if (recorded !== undefined) {
        const state = shardHost.stateOf(group);
        this.#closed.set(group, await this.#close(group, replica));
        if (this.#closed.get(group)?.log !== log) {
          await this.#retire(group, replica, state);
          await setAside.install(replica, recorded);
        }
        this.#closed.delete(group);
        await setAside.discard(recorded);
        await replica.open();
      } else if (await this.#isOfOtherGeneration(group, replica, own, log)) {
        await this.#retire(group, replica);
        await this.#openSuccessor(replica);
      }
      for (const entry of staged)
        if (entry !== recorded && entry.generation < generation) await setAside.discard(entry);
      if (staged.every((entry) => entry.generation < generation)) this.#mayHaveStaged.delete(group);
    });
  }

  /** A replica that could not be opened, or has committed nothing, has its log ID only on disk. */
  async #isOfOtherGeneration(
    group: number,
    replica: HeldReplica,
    own: string | null,
    log: string,
  ): Promise<boolean> {
    const isOpen = this.#options.shardHost.stateOf(group) === 'open';
    const uncommitted = own === null && isOpen ? this.#uncommitted.get(group) : undefined;
    this.#uncommitted.delete(group);
    if (uncommitted === undefined && !this.#hasFailedToOpen(group)) return own !== null && own !== log;
    const stored = (await this.#close(group, replica)).log;
    if (stored !== log && (uncommitted === undefined ? stored !== null : stored === uncommitted)) return true;
    await replica.open().catch(() => undefined);
    return false;
  }

  #hasFailedToOpen(group: number): boolean {
    return this.#options.shardHost.stateOf(group) === 'failed' && !this.#logOf(group).hasFailed();
  }

  /** A staged log that is overlooked could be installed again after its replica has moved away. */
  #resumeOrRetry(): void {
    const { clock, logger } = this.#options.context;
    this.#resume().catch((error: unknown) => {
      if (this.#isStopped) return;
      logger.log('warn', 'cannot read the replicas that were set aside', { error: describeError(error) });
      this.#resumeTimer = clock.setTimer(retryMs.failed, () => this.#resumeOrRetry());
    });
  }

  async #resume(): Promise<void> {
    const { files, groups } = this.#options;
    const found = await groupsSetAside(files);
    for (const group of groups.filter((one) => found.includes(one)))
      for (const { directory, type } of await this.#setAside(group).list()) {
        if (type === 'kept') this.#reportKept(group, directory);
        else {
          this.#mayHaveStaged.add(group);
          this.#schedule(group, 0);
        }
      }
  }

  #compare(group: number): void {
    const { generation = 0, log = null } = this.#options.catalogue.foundingOf(group) ?? {};
    const own = this.#logOf(group).status().log ?? null;
    if (log === null || this.#compared.get(group) === `${log} ${own}`) return;
    this.#compared.set(group, `${log} ${own}`);
    const isUnknown = this.#closed.has(group) || (generation > 1 && this.#hasFailedToOpen(group));
    if ((own ?? log) !== log || isUnknown || this.#mayHaveStaged.has(group)) this.#schedule(group, 0);
  }

  #schedule(group: number, delayMs: number): void {
    const { clock, logger } = this.#options.context;
    const retry = (error: unknown): void => {
      if (this.#isStopped) return;
      if (['MANAGER_NO_LEADER', 'MANAGER_NOT_VOTER'].includes(codeOf(error) as string))
        return this.#schedule(group, retryMs.unconfirmed);
      logger.log('warn', 'cannot replace a replica of another generation', {
        group,
        error: describeError(error),
      });
      this.#schedule(group, retryMs.failed);
    };
    this.#timers.get(group)?.cancel();
    if (!this.#isStopped)
      this.#timers.set(
        group,
        clock.setTimer(delayMs, () => void this.reconcile(group).catch(retry)),
      );
  }

  /** Sets the replica aside, unless it runs and has nothing. A database is kept even without its Raft log. */
  async #retire(
    group: number,
    replica: HeldReplica,
    state = this.#options.shardHost.stateOf(group),
  ): Promise<void> {
    const { shardHost } = this.#options;
    const extent = await this.#close(group, replica);
    this.#closed.set(group, extent);
    const bytes = await shardHost.sizeOf(group);
    if (extent.lastIndex > 0 || ((state !== 'open' || extent.isCorrupt) && bytes > 0)) {
      const free = await shardHost.freeBytes();
      if (free < bytes + Math.min(bytes, reservedBytes))
        throw managerError(
          'MANAGER_RECOVERY_UNFINISHED',
          `Setting the replica of ${numberedShard(group).name} aside needs more than ${bytes} bytes of disk space, but ${free} are free.`,
        );
      this.#reportKept(group, await this.#setAside(group).keep(replica, extent));
    }
    await replica.delete();
    this.#closed.delete(group);
  }

  /** With a number of replicas, the shard's leader asks for a new one. */
  async #openSuccessor(replica: HeldReplica): Promise<void> {
    if (this.#options.catalogue.hostsEveryShard) await replica.open();
  }

  /** What counts is on disk. Only a running replica knows its voters, and whether its database is corrupt. */
  async #close(group: number, replica: HeldReplica): Promise<ReplicaExtent> {
    const known = this.#closed.get(group) ?? this.#runningExtent(group);
    const position = await replica.close();
    if (position === null) return noExtent;
    const stored = await replica.withStorage(({ storage }) => LogCopy.endOf(storage, group));
    return { ...known, ...stored, log: position.log ?? stored.log };
  }

  #runningExtent(group: number): ReplicaExtent {
    const running = this.#logOf(group);
    const { lastIndex, log = null, repair, voters } = running.status();
    return { log, lastIndex, lastTerm: running.lastTerm?.() ?? 0, voters, isCorrupt: repair !== null };
  }

  async #confirmed(
    group: number,
    { signal }: HeldReplica,
  ): Promise<ReturnType<CatalogueComponent['foundingOf']>> {
    const { catalogue, context } = this.#options;
    return (await catalogue.confirmed(new Deadline(context.clock, confirmMs, signal))).foundingOf(group);
  }

  #reportKept(group: number, directory: string): void {
    this.#options.context.logger.log(
      'warn',
      'a replica of another generation is set aside, and is not served',
      { group, directory },
    );
  }

  #logOf(group: number): CompleteLog {
    return this.#options.logs.get(group) as CompleteLog;
  }

  #setAside(group: number): SetAside {
    return new SetAside(this.#options.files, group);
  }
}
