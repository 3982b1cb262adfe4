/** Sets aside the replicas that may be neither deleted nor overwritten, and lists them until an operator removes their directories. */
import type { TimerHandle } from '@cluster/core';
import { describeError } from '@cluster/core/support';
import type { NodeContext } from '../../../base/context.ts';
import { managerError } from '../../../base/errors.ts';
import { numberedShard } from '../../../replication/catalogue/catalogue.ts';
import type { HeldReplica, ShardFiles, ShardHostComponent } from '../../../replication/hosting/ports.ts';
import { forkTerm } from '../../../recovery/shard-recovery/recovery-plan.ts';
import {
  groupsSetAside,
  LogCopy,
  SetAside,
  type SetAsideReason,
} from '../../../recovery/shard-recovery/set-aside-adapter.ts';

export interface KeptReplica {
  readonly group: number;
  readonly log: string | null;
  /** Within the data directory. */
  readonly directory: string;
  /** Undefined if a recovery has set it aside. */
  readonly reason: SetAsideReason | undefined;
}

const rereadMs = 30_000;
/** The most that a copy leaves free for the other groups. */
const reservedBytes = 32 * 1024 * 1024;

export class KeptReplicas {
  /** Of every generation. */
  all: readonly KeptReplica[] = [];
  readonly #context: Pick<NodeContext, 'clock' | 'logger'>;
  readonly #shardHost: Pick<ShardHostComponent, 'files' | 'freeBytes' | 'sizeOf'>;
  #timer: TimerHandle | null = null;
  #isStopped = false;

  constructor(
    context: Pick<NodeContext, 'clock' | 'logger'>,
    shardHost: Pick<ShardHostComponent, 'files' | 'freeBytes' | 'sizeOf'>,
  ) {
    this.#context = context;
    this.#shardHost = shardHost;
    void this.#read();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  /** Copies a closed replica, and then ends it. @returns the directory of the copy. */
  async add(group: number, replica: HeldReplica, reason: SetAsideReason): Promise<string> {
    const [bytes, free] = [await this.#shardHost.sizeOf(group), await this.#shardHost.freeBytes()];
    if (free < bytes + Math.min(bytes, reservedBytes))
      throw managerError(
        'MANAGER_CHANGE_UNFINISHED',
        `Setting the replica of ${numberedShard(group).name} aside needs more than ${bytes} bytes of disk space, but ${free} are free.`,
      );
    const position = await replica.close();
    const end = await replica.withStorage(({ storage }) => LogCopy.endOf(storage, group));
    const directory = await new SetAside(this.#shardHost.files as ShardFiles, group).keep(replica, {
      ...end,
      log: position?.log ?? end.log,
      ...(reason === 'forked' && { lastTerm: forkTerm }),
      reason,
      voters: [],
      isCorrupt: false,
    });
    await replica.delete();
    await this.#read();
    return directory;
  }

  async #read(): Promise<void> {
    const { files } = this.#shardHost;
    if (files === undefined) return;
    const all: KeptReplica[] = [];
    try {
      for (const group of new Set(await groupsSetAside(files)))
        for (const entry of await new SetAside(files, group).list())
          if (entry.type === 'kept')
            all.push({ group, log: entry.log, directory: entry.directory, reason: entry.reason });
      this.all = all;
      if (all.length === 0) return;
    } catch (error) {
      this.#context.logger.log('debug', 'cannot read the replicas that were set aside', {
        error: describeError(error),
      });
    }
    this.#timer?.cancel();
    if (!this.#isStopped) this.#timer = this.#context.clock.setTimer(rereadMs, () => void this.#read());
  }
}
