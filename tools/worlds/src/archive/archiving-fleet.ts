/** A fleet whose nodes archive to one bucket, and whose wall clocks may be wrong. */
import type { World } from '@cluster/sim';
import { listsAt } from '../cluster/contents.ts';
import type { Machine } from '../cluster/machine.ts';
import type { ProcessOptions } from '../cluster/node-process.ts';
import { Fleet } from '../placement/fleet.ts';
import { Bucket } from './bucket.ts';
import type { Plan } from './plan.ts';
import { Truth } from './truth.ts';

/** The limit of a Raft log in a seed that stops its store. */
export const logBytesMax = 4096;

export class ArchivingFleet extends Fleet {
  declare readonly mix: Plan;
  readonly bucket: Bucket;
  readonly truth: Truth;
  /** The wall-clock time at which the world began. */
  readonly epochMs: number = this.shell.wallClock.nowMs();
  /** How far any clock has been behind, and ahead. */
  readonly skew = { behindMs: 0, aheadMs: 0 };
  /** Whether something has happened that may interrupt the archive by design. */
  mayHaveGap: boolean;
  readonly #offsetsMs = new Map<Machine, number>();

  constructor(world: World, plan: Plan) {
    super(world, plan);
    this.bucket = new Bucket(world, (line) => this.note(line));
    this.truth = new Truth(world);
    this.mayHaveGap = plan.addsShards || this.#hasShortLogs;
  }

  /** The node that has last uploaded, if it still runs. */
  get uploader(): Machine {
    return this.hosts.find((host) => host === this.bucket.uploader) ?? this.anyHost();
  }

  get #hasShortLogs(): boolean {
    return this.mix.rounds.some(({ action }) => action === 'stopStore');
  }

  stepClock(machine: Machine, offsetMs: number): void {
    const { skew } = this;
    this.did(
      offsetMs < (this.#offsetsMs.get(machine) ?? 0) ? 'clockBack' : 'clockForward',
      `${machine.name} to ${offsetMs} ms`,
    );
    this.#offsetsMs.set(machine, offsetMs);
    skew.behindMs = Math.max(skew.behindMs, -offsetMs);
    skew.aheadMs = Math.max(skew.aheadMs, offsetMs);
  }

  /** Tells the oracle what the replicas of a shard have. */
  sample(group: number): void {
    for (const machine of this.machines.values()) this.truth.saw(listsAt(this, machine, group));
  }

  protected override processOptions(machine: Machine): Omit<ProcessOptions, 'onExit'> {
    const { everyMs, keepMs } = this.mix;
    const options = super.processOptions(machine);
    const shortLogs = { snapshotEntries: 16, logTailEntries: 4, logTailBytes: 1024, logBytesMax };
    return {
      ...options,
      config: {
        ...options.config,
        backups: { to: this.bucket.storeFor(machine), everyMs, keepMs },
        raft: { ...options.config.raft, ...(this.#hasShortLogs && shortLogs) },
      },
      onApply: this.truth.applied,
      clockOffsetMs: () => this.#offsetsMs.get(machine) ?? 0,
    };
  }
}
