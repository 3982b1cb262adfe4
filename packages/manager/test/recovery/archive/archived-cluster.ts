// A simulated cluster with continuous backup into a store that can fail.
import { fromBase64 } from '@cluster/core/support';
import { KvDatabase } from '@cluster/transactions/testing';
import type { ManagerConfigInput } from '../../../src/generated/options.ts';
import type { IncrementName } from '../../../src/recovery/archive/names.ts';
import { getObject } from '../../../src/recovery/archive/objects.ts';
import { objectsOf, openIncrement } from '../../../src/recovery/archive/reader.ts';
import { MemoryArchiveStore } from '../../../src/recovery/archive/store.ts';
import { Timeline } from '../../../src/recovery/archive/timeline.ts';
import type { CountedShards } from '../../../src/replication/databases.ts';
import { PlacedCluster } from '../../placed-cluster.ts';

class FaultyStore extends MemoryArchiveStore {
  /** What a put of this name does. A put that hangs ignores its signal. */
  faultOf = (_name: string): 'fail' | 'hang' | null => null;
  puts = 0;

  override async put(name: string, bytes: Uint8Array): Promise<void> {
    this.puts++;
    const fault = this.faultOf(name);
    if (fault === 'hang') await Promise.withResolvers().promise;
    if (fault === 'fail') throw new Error('connection refused');
    return super.put(name, bytes);
  }
}

class Replay extends KvDatabase {
  readonly seen = new Set<string>();

  apply(command: Uint8Array): void {
    this.applyCommand(new TextDecoder().decode(command));
  }

  closedBy(commands: readonly string[]): ReadonlyMap<string, number> {
    const copy = Object.assign(new Replay(), { values: new Map(this.values) });
    copy.lockHolder = this.lockHolder;
    for (const command of commands) copy.apply(fromBase64(command));
    if (copy.lockHolder !== null) throw new Error('a point leaves a write lock held');
    return copy.values;
  }
}

export interface ReplayedPoint {
  readonly name: IncrementName;
  readonly startedMs: number;
  /** The sum of a key over all groups. */
  readonly sum: (key: string) => number;
}

export class ArchivedCluster extends PlacedCluster {
  readonly store = new FaultyStore();
  names: readonly string[] = [];
  /** The same on all nodes. */
  wallClock = { nowMs: (): number => NaN };

  /** Resolves once the first point is restorable. */
  static async archiving(
    nodes: number,
    shards: Omit<CountedShards, 'open'>,
    { everyMs = 1000, keepMs, ...config }: ManagerConfigInput & { everyMs?: number; keepMs?: number } = {},
  ): Promise<ArchivedCluster> {
    const cluster = new ArchivedCluster(shards);
    const { createOptions, store, world } = cluster;
    cluster.names = world.nodes.slice(0, nodes);
    const settings = {
      join: cluster.seeds(...cluster.names),
      voters: { expect: Math.min(nodes, 5) },
      ...config,
    };
    cluster.createOptions = (name) => ({
      ...createOptions(name),
      config: { ...settings, backups: { to: store, everyMs, keepMs } },
    });
    world.spawn('clock', ({ wallClock }) => {
      cluster.wallClock = wallClock;
      return {};
    });
    for (const name of cluster.names) await cluster.start(name);
    await cluster.untilReady(...cluster.names);
    await cluster.query('n1', 'SET first 1');
    await cluster.until('a point is restorable', () => cluster.timeline.latest?.isOneCut === true);
    return cluster;
  }

  get timeline(): Timeline {
    const names = [...this.store.objects.keys()];
    return new Timeline(names[0]?.split('/')[0] ?? '', names);
  }

  get uploader(): string {
    return this.names.find((name) => this.world.isUp(name) && this.at(name).leadership.isLeader) ?? '';
  }

  /** Replays the whole chain, which must have no gap, on empty databases. */
  async replayed(): Promise<readonly ReplayedPoint[]> {
    const { chain, id: timeline } = this.timeline;
    const databases = new Map<number, Replay>([0, ...this.groups].map((group) => [group, new Replay()]));
    const points: ReplayedPoint[] = [];
    for (const name of chain) {
      const objects = objectsOf(timeline, name).values();
      const next = (): Promise<Uint8Array> =>
        getObject({ store: this.store, timeline }, objects.next().value ?? '');
      const { batches, head } = await openIncrement(timeline, name, next);
      for await (const { group, entries } of batches) {
        const database = databases.get(group) as Replay;
        for (const { command, index, kind, session } of entries) {
          const mark = session === null ? `${index}` : `${session.clientId} ${session.sequence}`;
          if (kind === 'command' && !database.seen.has(mark)) database.apply(command);
          database.seen.add(mark);
        }
      }
      if (!name.isOneCut) continue;
      const values = head.groups.map(({ group, closing = [] }) => databases.get(group)?.closedBy(closing));
      const sum = (key: string): number => values.reduce((all, one) => all + (one?.get(key) ?? 0), 0);
      points.push({ name, startedMs: head.startedMs, sum });
    }
    return points;
  }
}
