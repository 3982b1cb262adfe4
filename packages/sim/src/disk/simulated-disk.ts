/**
 * The disk of a host. It outlives the processes, its operations take time, and only a sync makes anything durable.
 *
 * A write is in the file when its completion is reported, and on the medium when a sync that began later has completed.
 * Overlapping operations complete in any order, as in a thread pool.
 */
import type { Prng, TimerHandle } from '@cluster/core';
import { type Defined, withoutUndefined } from '@cluster/core/support';
import type { Host } from '../host.ts';
import type { Kernel } from '../kernel.ts';
import { damageBytes, type FileDamage } from './damage.ts';
import { Inode, type WriteChange } from './inode.ts';
import { Names, parentOf } from './names.ts';

/** How fast a simulated disk is, and how it fails. */
export interface DiskOptions {
  /** Mean time of a write, a read or a name operation. Default 0.03 ms. */
  readonly accessMs?: number | undefined;
  /** Mean time of a sync. Default 0.3 ms. */
  readonly syncMs?: number | undefined;
  /** The fraction of syncs that take up to 100 times as long. Default 0.01. */
  readonly stallRate?: number | undefined;
  /** Of the unsynced writes that reach the medium at a crash, the fraction that is torn. Default 0.5. */
  readonly tornRate?: number | undefined;
}

const defaultDiskOptions: Required<Defined<DiskOptions>> = {
  accessMs: 0.03,
  syncMs: 0.3,
  stallRate: 0.01,
  tornRate: 0.5,
};

/** A copy of everything on a disk. */
export interface DiskCopy {
  readonly names: Names;
  readonly database: unknown;
}

/** A disk in memory, which may lose, tear and reorder what was not synced, and can be made to fail. */
export class SimulatedDisk {
  /** @internal */
  readonly kernel: Kernel;
  /** @internal */
  readonly host: Host;
  readonly prng: Prng;
  readonly options: Required<Defined<DiskOptions>>;
  /** @internal */
  names = new Names();
  /**
   * The content of a database on this disk. The world does not simulate its transactions: each is durable immediately. It is plain
   * data, which is copied and lost together with the files.
   */
  database: unknown = undefined;
  /** The latest copy of the disk, stored elsewhere. */
  backup: DiskCopy | null = null;
  /** The open files, including those whose name has been removed. @internal */
  readonly open = new Set<Inode>();
  /** Writes fail as on a full volume. */
  full = false;
  /** The fraction of writes and syncs that fail with an I/O error. */
  failRate = 0;
  /** `lost`: the next write is reported as done, but never happens. `misdirected`: it happens at another place of the file. */
  nextWrite: 'sound' | 'lost' | 'misdirected' = 'sound';
  /**
   * Calls of `spring` that are scheduled. There may be several, because a slow operation can last longer than it takes
   * to set the next trap.
   */
  readonly #springing: TimerHandle[] = [];
  #trap: { operations: number; readonly spring: () => void } | null = null;

  /** @internal */
  constructor(kernel: Kernel, host: Host, prng: Prng, options: DiskOptions) {
    this.kernel = kernel;
    this.host = host;
    this.prng = prng;
    this.options = { ...defaultDiskOptions, ...withoutUndefined(options) };
  }

  /** Calls `spring` in the middle of a write or sync, after `operations` others. Use it to crash a node at the worst moment. */
  setTrap(operations: number, spring: () => void): void {
    this.#trap = { operations, spring };
  }

  /** Removes the trap, and cancels calls of `spring` that are already scheduled. */
  disarm(): void {
    this.#trap = null;
    for (const spring of this.#springing.splice(0)) spring.cancel();
  }

  /**
   * To be called when a write or sync begins. If this one triggers the trap, `spring` is called at a random moment of
   * its duration.
   */
  begin(durationMs: number): void {
    const trap = this.#trap;
    if (trap === null || trap.operations-- > 0) return;
    this.#trap = null;
    this.#springing.push(this.kernel.after(durationMs * this.prng.float(), trap.spring));
  }

  /** Flips one bit of old data in any file that has some. */
  rot(): void {
    const old = [...this.names.inodes()].filter(({ oldBytes }) => oldBytes > 0);
    const inode = this.prng.pick(old);
    if (inode === undefined) return;
    inode.rot(this.prng);
    this.kernel.counters.add('bitFlips');
  }

  /** The contents of all files, by path. */
  readFiles(): Map<string, Uint8Array> {
    return new Map(
      this.names.files().map((path) => {
        const { current } = this.names.get(path) as Inode;
        return [path, current.read(0, current.length)];
      }),
    );
  }

  /** Durably writes a file and creates its directories. No process may run on the host. */
  writeFile(path: string, bytes: Uint8Array): void {
    for (let parent = parentOf(path); parent !== ''; parent = parentOf(parent))
      this.names.force(parent, 'directory');
    this.names.force(path, Inode.of(bytes));
  }

  /** Corrupts one file. No process may run on the host. `rollBack` takes the file from {@link backup}, or deletes it if it is newer. */
  damage(path: string, how: FileDamage): void {
    const source = (how === 'rollBack' ? this.backup?.names : this.names)?.get(path);
    const bytes = source instanceof Inode ? source.current.read(0, source.current.length) : null;
    const left = bytes && damageBytes(bytes, how, this.prng);
    this.names.force(path, left && Inode.of(left));
    this.kernel.counters.add(`file.${how}`);
  }

  /** Decides what really happens for a write; null: nothing. To be called once for each write. @internal */
  divert(change: WriteChange, fileBytes: number): WriteChange | null {
    const fate = this.nextWrite;
    this.nextWrite = 'sound';
    if (fate === 'sound') return change;
    this.kernel.counters.add(fate === 'lost' ? 'phantomWrites' : 'misdirectedWrites');
    return fate === 'lost' ? null : { ...change, offset: this.prng.below(fileBytes + 1) };
  }

  /** Replaces the disk by an empty one. No process may run on the host. */
  wipe(): void {
    this.#replace(new Names(), undefined);
    this.kernel.counters.add('wipes');
  }

  /** Copies everything as it is at this moment, like a snapshot of a volume. */
  backUp(): void {
    this.backup = { names: this.names.copy(), database: structuredClone(this.database) };
  }

  /** Replaces everything by a copy of this or another disk. No process may run on the host. */
  restore({ names, database }: DiskCopy): void {
    this.#replace(names.copy(), structuredClone(database));
    this.kernel.counters.add('restoredDisks');
  }

  #replace(names: Names, database: unknown): void {
    this.names = names;
    this.database = database;
    this.open.clear();
  }

  /** @param keepsMemory only the process has ended, and the machine still has in memory what was written. */
  crash(keepsMemory: boolean): void {
    this.#trap = null;
    const { counters } = this.kernel;
    for (const inode of new Set([...this.names.inodes(), ...this.open])) {
      if (keepsMemory) inode.processDied(this.prng);
      else inode.crash(this.prng, this.options.tornRate, counters);
    }
    if (!keepsMemory) this.names.crash(this.prng, counters);
    this.open.clear();
  }
}
