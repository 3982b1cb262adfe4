/** Online backups at any node: from its own replicas, or streamed from another member. */
import { ClusterError } from '@cluster/core';
import { throwIfAborted } from '@cluster/core/support';
import type { Entry } from '@cluster/leases';
import type { CompleteContext } from '../context.ts';
import { managerError } from '../errors.ts';
import type { MessengerComponent } from '../messaging/ports.ts';
import { type BackupTransactions, type Cut, discard, tryCut } from './backup-cut.ts';
import { BackupStreams } from './backup-streams.ts';
import { controlStoreSeed } from '../replication/durable-state.ts';
import { backupOfSeed } from '../replication/raft-groups.ts';
import type { Replica } from '../replication/replica.ts';
import type { Replicas } from '../replication/replicas.ts';
import { WriteGates } from './write-gates.ts';
import type { CatalogueComponent } from '../replication/catalogue/ports.ts';
import { catalogueSeed } from '../replication/catalogue/catalogue-file.ts';
import { describeShards } from '../replication/catalogue/catalogue.ts';

/** Options of a backup. */
export interface BackupOptions {
  readonly signal?: AbortSignal | undefined;
  /**
   * Skips the read barrier and the write locks: the backup needs no quorum, but may lack acknowledged writes, and
   * contain a transaction in only some of its shards.
   */
  readonly stale?: boolean | undefined;
}

export interface BackupsOptions {
  readonly context: CompleteContext;
  readonly catalogue: CatalogueComponent;
  readonly messenger: MessengerComponent;
  readonly replicas: Replicas;
  readonly transactions: BackupTransactions | null;
  /** Reads the records of the control store that a restore keeps. */
  readonly keptRecords: (isStale: boolean) => Promise<readonly Entry[]>;
}

const attemptsMax = 8;
const staleAdvice =
  'To accept outdated data, pass --stale or `stale: true`. An existing backup is unchanged.';

export class Backups {
  readonly #options: BackupsOptions;
  readonly #streams: BackupStreams;
  readonly #gates: WriteGates;
  #running = 0;

  constructor(options: BackupsOptions) {
    this.#options = options;
    const { replicas } = options;
    this.#gates = new WriteGates(options);
    this.#streams = new BackupStreams(options, (call) =>
      this.#local(
        replicas.ids.map((group) => replicas.requireServing(group)),
        call,
      ),
    );
  }

  /**
   * The bytes of a backup file: the catalogue, the kept records of the control store, the log of the main group, then that of each shard.
   * @throws ClusterError `MANAGER_BACKUP_FAILED`, `MANAGER_NOT_VOTER`, `MANAGER_LOG_FAILED`, `MANAGER_ABORTED`, or raft's.
   */
  take(options: BackupOptions): AsyncGenerator<Uint8Array> {
    const { replicas } = this.#options;
    const own = replicas.ids.map((group) =>
      options.stale === true ? replicas.of(group) : replicas.serving(group),
    );
    if (own.every((replica) => replica !== null)) return this.#local(own, options);
    const missing = replicas.ids[own.indexOf(null)] ?? 0;
    return this.#streams.fromMember(replicas.requireRemote(missing, 'backup').failover, options);
  }

  /** Whether this node is taking a backup, or holds back writes for that of another node. */
  get isInProgress(): boolean {
    return this.#running > 0 || this.#options.replicas.databases.some(({ gate }) => gate.isClosed);
  }

  stop(): void {
    this.#streams.stop();
    this.#gates.stop();
  }

  async *#local(replicas: readonly Replica[], options: BackupOptions): AsyncGenerator<Uint8Array> {
    const unread: AsyncIterable<Uint8Array>[] = [];
    this.#running++;
    try {
      const { catalogue, context, keptRecords } = this.#options;
      const isStale = options.stale === true;
      // This only saves the snapshots. The check after the cut decides, because a shard may be added meanwhile.
      if (catalogue.problem !== null) await catalogue.checkBackup(isStale);
      unread.push(...(await this.#cut(replicas, options)));
      const { retired, ...contents } = await catalogue.checkBackup(isStale);
      if (retired.length > 0)
        context.logger.log('warn', `the backup omits the retired ${describeShards(retired)}`);
      // Read after the cut, so that a job whose writes are in the backup has its once() key there too.
      const records = controlStoreSeed(await keptRecords(isStale));
      const { nodeId } = context;
      const hasShards = contents.shards.length + retired.length > 0;
      const warning =
        retired.length > 0 ? `The backup omits the retired ${describeShards(retired)}.` : undefined;
      const logs = unread.length + Number(hasShards && records !== null);
      if (hasShards)
        yield* backupOfSeed(catalogueSeed({ ...contents, retired: [] }), { nodeId, logs, warning });
      if (records !== null) yield* backupOfSeed(records, { nodeId, logs });
      for (let backup = unread.shift(); backup !== undefined; backup = unread.shift())
        for await (const chunk of backup) {
          throwIfAborted(options.signal);
          yield chunk;
        }
    } finally {
      this.#running--;
      await Promise.allSettled(unread.map(discard));
    }
  }

  async #cut(replicas: readonly Replica[], { signal, stale: isStale = false }: BackupOptions): Promise<Cut> {
    const { context, transactions } = this.#options;
    const { clock, config, wallClock } = context;
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      if (!isStale)
        await Promise.all(replicas.map((replica) => catchUp(replica, config.queryTimeoutMs, signal)));
      const cut = await tryCut(
        { clock, gates: this.#gates, isStale, replicas, signal, timeMs: wallClock.nowMs(), transactions },
        attempt,
      );
      if (cut !== null) return cut;
      throwIfAborted(signal);
    }
    throw managerError(
      'MANAGER_BACKUP_FAILED',
      `Could not hold the write locks of all shards at the same time in ${attemptsMax} attempts.`,
      { advice: `Check that every shard accepts writes, then retry. ${staleAdvice}` },
    );
  }
}

/** Resolves when this replica has applied every acknowledged write. */
async function catchUp(replica: Replica, timeoutMs: number, signal: AbortSignal | undefined): Promise<void> {
  const { log } = replica;
  try {
    await Promise.all([log.barrier({ timeoutMs, signal }), replica.verified({ timeoutMs, signal })]);
  } catch (cause) {
    throwIfAborted(signal);
    if (!ClusterError.is(cause)) throw cause;
    const { leaderId, appliedIndex } = log.status();
    const leader = leaderId === null ? 'it knows no leader' : `its leader is ${leaderId}`;
    throw managerError(
      'MANAGER_BACKUP_FAILED',
      `This node cannot confirm that its replica is current (${leader}, applied index ${appliedIndex}): ${cause.message}`,
      { cause, advice: `Take the backup on a node that is ready. ${staleAdvice}` },
    );
  }
}
