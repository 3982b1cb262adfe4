import type { Disk, DiskFile, Outcome } from '@cluster/core';
import { runTask, type Task, wait } from '@cluster/core/support';
import type { RaftConfigInput, RaftStatus } from '../../src/index.ts';
import { type Call, type GroupOptions, proposeAndWait, TestGroup, valueOf } from './group.ts';
import { StoredLedger } from './stored-ledger.ts';

/** Replicas of a {@link StoredLedger} that compact their log every 10 entries. */
export class StoredGroup extends TestGroup {
  /** The acknowledged commands. */
  readonly written: string[] = [];

  constructor(
    names: readonly string[],
    config: Partial<RaftConfigInput> = {},
    flushes = true,
    options: GroupOptions = {},
  ) {
    super(names, {
      ...options,
      config: { snapshotEntries: 10, logTailEntries: 2, snapshotChunkBytes: 1024, ...config },
      ledger: () => new StoredLedger(flushes),
    });
    this.electLeader();
  }

  get leaderName(): string {
    return this.leader?.name ?? '';
  }

  get followerNames(): readonly [string, string] {
    const [first = '', second = ''] = this.followers.map(({ name }) => name);
    return [first, second];
  }

  ledger(name: string): StoredLedger {
    return this.node(name).ledger as StoredLedger;
  }

  status(name: string): RaftStatus {
    return this.node(name).replica.status();
  }

  /** Commits commands of about 200 bytes, so that a snapshot soon has several chunks. */
  write(count: number, at = this.leaderName): void {
    for (let left = count; left > 0; left--) {
      const command = `${this.written.length}`.padEnd(200, '.');
      valueOf(proposeAndWait(this, at, command));
      this.written.push(command);
    }
    this.clock.advance(20);
  }

  read(name: string): Pick<Call<number>, 'outcome'> {
    const call: Pick<Call<number>, 'outcome'> = { outcome: undefined };
    this.node(name).replica.read((outcome) => (call.outcome = outcome));
    return call;
  }

  /** Waits until these replicas are healthy and have caught up. @returns those that do not hold exactly the acknowledged commands. */
  divergedAfterCatchUp(names: readonly string[] = [...this.nodes.keys()]): readonly string[] {
    return names.filter((name) => {
      const { lines } = this.ledger(name);
      this.clock.advanceUntil(() => this.status(name).repair === null && lines.length >= this.written.length);
      return lines.join() !== this.written.join();
    });
  }

  /** The names in the snapshot directory, except the compaction metadata. */
  snapshotFiles(name: string): readonly string[] {
    const names = now(wait<readonly string[]>((done) => this.node(name).disk.list('snapshots', done)));
    return names.filter((file) => !file.startsWith('meta-'));
  }

  /** @param at counts from the end if it is negative. */
  flipBit(name: string, file: string, at: number): void {
    now(flipBit(this.node(name).disk, `snapshots/${file}`, at));
  }
}

function* flipBit(disk: Disk, path: string, at: number): Task<void> {
  const file = yield* wait<DiskFile>((done) => disk.open(path, { create: false }, done));
  const offset = at < 0 ? (yield* wait<number>((done) => file.size(done))) + at : at;
  const [byte = 0] = yield* wait<Uint8Array>((done) => file.read(offset, 1, done));
  yield* wait<void>((done) => file.write(offset, Uint8Array.of(byte ^ 1), done));
  yield* wait<void>((done) => file.close(done));
}

/** A disk in memory responds immediately. */
function now<T>(task: Task<T>): T {
  const call: { outcome: Outcome<T> | undefined } = { outcome: undefined };
  runTask(task, (outcome) => (call.outcome = outcome));
  return valueOf(call);
}
