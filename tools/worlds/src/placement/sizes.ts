/** Shards whose sizes change, on disks that may be too small. The nodes only measure these sizes: no such bytes are stored or copied. */
import type { Prng } from '@cluster/core';
import type { Deployment } from '../cluster/deployment.ts';
import type { Machine } from '../cluster/machine.ts';
import { pick } from '../cluster/mix.ts';
import { shardFile } from '../cluster/node-process.ts';
import { invariants } from './invariants.ts';
import type { Observer } from './observer.ts';

interface Fleet extends Deployment {
  readonly groups: readonly number[];
  readonly hosts: readonly Machine[];
  readonly observer: Observer;
  votersOf(group: number): Machine[];
  did(action: string, detail: string): void;
  expect(invariant: string, attempt: () => string | null, timeoutMs?: number): Promise<void>;
}

const [mebi, gibi] = [2 ** 20, 2 ** 30];
const largeDiskBytes = 2 ** 40;
/** A small disk still takes writes. Other faults fill a disk. */
const freeBytesMin = 100 * mebi;
/** Longer than the planner's poll of a balanced cluster. */
const quietMs = 65_000;
/** Faults and the operator can make a replica return to a host a few times. */
const returnsMax = 5;

export class Sizes {
  readonly #fleet: Fleet;
  readonly #prng: Prng;
  readonly #bytes = new Map<number, number>();
  readonly #smallDisks = new Map<Machine, number>();
  /** How often a host has joined a shard since the last change of size, by `group/host`. */
  readonly #arrivals = new Map<string, number>();

  constructor(fleet: Fleet) {
    this.#fleet = fleet;
    this.#prng = fleet.world.prng.fork('sizes');
    for (const group of fleet.groups) this.#draw(group);
  }

  /** What a measurement finds, which varies by 3%. */
  measure(group: number): number {
    return Math.round(this.#bytesOf(group) * (1 + this.#prng.between(-30, 30) / 1000));
  }

  freeBytes(host: Machine): number {
    return Math.max(freeBytesMin, (this.#smallDisks.get(host) ?? largeDiskBytes) - this.#usedBytes(host));
  }

  onPromoted(host: string, group: number): void {
    const count = (this.#arrivals.get(`${group}/${host}`) ?? 0) + 1;
    this.#arrivals.set(`${group}/${host}`, count);
    if (count > 1 + returnsMax)
      this.#fleet.world.fail(invariants.movesSettle, `group ${group} has moved to ${host} ${count} times`);
  }

  /** Until the work has ended, shards grow and shrink, and disks become too small. The operator enlarges each after a while. */
  async varyDuring(work: () => Promise<void>): Promise<void> {
    const { groups, world } = this.#fleet;
    let isDone = false;
    const change = (): void => {
      if (isDone) return;
      this.#draw(pick(this.#prng, groups));
      const host = pick(this.#prng, this.#fleet.hosts) as Machine | undefined;
      if (host !== undefined && this.#smallDisks.size === 0 && this.#prng.chance(0.5)) {
        this.#shrinkDisk(host);
        world.after(this.#prng.between(3000, 15_000), () => void this.#smallDisks.delete(host));
      }
      world.after(this.#prng.exponential(8000), change);
    };
    change();
    await work().finally(() => (isDone = true));
  }

  /** A host stays on a disk that is too small, so it must give replicas away. Another host must be free to take them. */
  async expectRelief(): Promise<void> {
    const fleet = this.#fleet;
    const group = pick(this.#prng, fleet.groups);
    await fleet.expect(invariants.converges, () =>
      this.#smallDisks.size > 0 || fleet.votersOf(group).length === 0 ? 'no host can get a small disk' : null,
    );
    const host = pick(this.#prng, fleet.votersOf(group));
    this.#draw(group, 10 * gibi);
    this.#shrinkDisk(host);
    await fleet.expect(
      invariants.relieved,
      () =>
        this.freeBytes(host) < this.#usedBytes(host, false) / 8
          ? `${host.name} has only ${Math.round(this.freeBytes(host) / mebi)} MiB free`
          : null,
      300_000,
    );
  }

  /** The planner follows a growth within five minutes. After that, the measurements still vary. */
  expectSettled(): Promise<void> {
    const { observer, world } = this.#fleet;
    return this.#fleet.expect(
      invariants.movesSettle,
      () => (world.nowMs - observer.changedAtMs < quietMs ? 'the replicas still move' : null),
      360_000 + 2 * quietMs,
    );
  }

  #bytesOf(group: number): number {
    return this.#bytes.get(group) ?? 0;
  }

  #draw(group: number, bytes = pick(this.#prng, [mebi, 300 * mebi, gibi, 5 * gibi, 20 * gibi])): void {
    this.#bytes.set(group, bytes);
    this.#arrivals.clear();
    this.#fleet.did('resize', `group ${group} has ${bytes / mebi} MiB`);
  }

  #shrinkDisk(host: Machine): void {
    this.#smallDisks.set(host, this.#usedBytes(host) + Math.floor(this.#usedBytes(host, false) / 16));
    this.#fleet.did('smallDisk', host.name);
  }

  /** A snapshot takes as much as its database. */
  #usedBytes({ disk }: Machine, withSnapshots = true): number {
    const paths = withSnapshots ? disk.names.files() : [];
    return this.#fleet.groups.reduce((sum, group) => {
      const hasSnapshot = paths.some((path) => path.startsWith(snapshotPrefix(group)));
      const copies = Number(disk.names.get(shardFile(group)) !== undefined) + Number(hasSnapshot);
      return sum + copies * this.#bytesOf(group);
    }, 0);
  }
}

export const snapshotPrefix = (group: number): string =>
  `shards/snapshots/${group.toString(16).padStart(8, '0')}-`;
