/** An archive of logs that are lists of strings, written without a cluster. */
import { Prng } from '@cluster/core';
import type { Entry } from '@cluster/raft';
import { BackupDecoder, backupOf, restoreContents } from '@cluster/raft/internal';
import { openPoint, type PointOptions } from '../../../src/recovery/archive/point-backup.ts';
import type { RestoreTime } from '../../../src/recovery/archive/points.ts';
import { type ArchiveStore, MemoryArchiveStore } from '../../../src/recovery/archive/store.ts';
import {
  type Base,
  type ChainEnd,
  type Round,
  writeBase,
  writeIncrement,
} from '../../../src/recovery/archive/writer.ts';

const startMs = Date.parse('2027-01-09T14:00:00Z');
export const at = (seconds: number): Date => new Date(startMs + 1000 * seconds);
export const iso = (seconds: number): string => at(seconds).toISOString();

export class SampleArchive {
  readonly store: MemoryArchiveStore;
  readonly timeline: string;
  readonly logs = new Map<number, Entry[]>([
    [0, []],
    [3, []],
  ]);
  records: Record<string, string> = {};
  previous: ChainEnd | null = null;
  newestBase: Base | null = null;
  readonly #prng = Prng.fromSeed(1, 'archive');

  constructor(store = new MemoryArchiveStore(), timeline = 'aaaa') {
    this.store = store;
    this.timeline = timeline;
  }

  write(group: number, ...commands: string[]): void {
    const log = this.logs.getOrInsert(group, []);
    for (const text of commands)
      log.push({
        index: log.length + 1,
        term: 1,
        kind: 'command',
        session: null,
        command: new TextEncoder().encode(text),
      });
  }

  /** @param options `isCompacted`: the entries since the last round are gone. @returns the ID of the increment. */
  async round(
    seconds: number,
    options: Partial<Round> & { readonly isCompacted?: boolean } = {},
  ): Promise<string> {
    const groups = [...this.logs].map(([group, log]) => {
      const last = this.previous?.head?.groups.find((one) => one.group === group)?.index;
      const after = options.isCompacted === true ? log.length : (last ?? log.length);
      return {
        group,
        log: `log-${group}`,
        after,
        index: log.length,
        term: 1,
        entries: [log.slice(after)],
        closing: [],
      };
    });
    const timeMs = at(seconds).getTime();
    const records = Object.entries(this.records).map(([key, value]) => ({ key, value }));
    const round = { timeMs, startedMs: timeMs - 10, isOneCut: true, catalogue: null, environment: {} };
    const chain = { previous: this.previous, base: this.newestBase, prng: this.#prng };
    this.previous = await writeIncrement(this, { ...round, groups, records, ...options }, chain);
    return this.previous.name.id;
  }

  async base(seconds: number): Promise<string> {
    const { logs } = this;
    async function* bytes(): AsyncGenerator<Uint8Array> {
      for (const [groupId, entries] of logs) {
        const head = { groupId, nodeId: 'n1', voters: ['n1'], term: 1, index: entries.length };
        yield* backupOf({ head, snapshot: null, entries }, groupId === 0 ? '.' : 'shards', {
          logs: logs.size,
        });
      }
    }
    const options = { previous: this.previous, prng: this.#prng, timeMs: at(seconds).getTime() };
    this.newestBase = await writeBase(this, bytes(), options);
    return this.newestBase.name.id;
  }

  /** The name of the object whose file name starts with this ID. */
  nameOf(id: string): string {
    return this.store.objects.keys().find((name) => name.includes(`/${id}_`)) ?? '';
  }
}

/** The commands of each group in the backup of a time. Group 2 is the seed of the control store. */
export async function restored(
  store: ArchiveStore,
  time: RestoreTime,
  options?: PointOptions,
): Promise<Record<number, string[]>> {
  const source = new BackupDecoder(await openPoint(store, time, options), 'The point');
  const logs: Record<number, string[]> = {};
  for await (const head of source.logs()) {
    const commands: string[] = (logs[head.groupId] = []);
    await restoreContents(source, head, {
      append: async (entries) => {
        for (const { command } of entries) commands.push(new TextDecoder().decode(command));
      },
      beginWith: () => Promise.reject(new Error('These logs have no snapshots.')),
    });
  }
  return logs;
}
