/** Writes the data directory of a new Raft group. Its write-ahead log appears last and atomically, so no node starts on a partial one. */
import { lchown, readdir, rm, rmdir, stat } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { toPromise } from '@cluster/core';
import { fileDisk, makeFolder, renameDurably } from '@cluster/core/node';
import { batchesOf } from '../backup/batches.ts';
import { targetInUse } from '../backup/errors.ts';
import { entryOfNewLog, logIdIn, metaOfNewLog, storageOfNewLog } from '../backup/new-log.ts';
import { entriesOfSeed, type LogSeed, seedTerm } from '../backup/seed.ts';
import { encodeJump } from '../core/jump-entries.ts';
import { newOrigin, originOfSeed, type OriginKind } from '../core/origin.ts';
import type { Entry } from '../core/types.ts';
import { crc32c } from '../crc32c.ts';
import type { ByteSource, LogWrite, StoredSnapshot } from '../ports.ts';
import { SnapshotFiles } from '../snapshots/snapshot-files.ts';
import { WriteAheadLog } from '../wal/write-ahead-log.ts';

/** The node that the new data directory is for. */
export interface NewLogOwner {
  /** The directory to write. It must not exist, or be empty apart from `lost+found` and `traces`. */
  readonly dataDir: string;
  /** The node that will start on this directory. */
  readonly nodeId: string;
  /** The voters of the new group. Each starts on a directory restored from the same source, or is added later. */
  readonly voters: readonly string[];
}

const stagingName = '.restore.part';
/** A new ext4 volume has `lost+found`, a failed node leaves `traces`, and an interrupted restore leaves its staging directory. */
const ignoredNames: ReadonlySet<string> = new Set(['lost+found', 'traces', stagingName]);

/**
 * An existing directory is filled in place: it may be a mount point or a symbolic link, and its parent may be read-only.
 * @throws ClusterError `RAFT_FOLDER_NOT_EMPTY`, and what `write` throws. Nothing is left of the new files then.
 */
export async function writeNewFolder<T>(dataDir: string, write: (folder: string) => Promise<T>): Promise<T> {
  const target = resolve(dataDir);
  const found = await readdir(target).catch(({ code }: NodeJS.ErrnoException) => {
    if (code === 'ENOTDIR') throw targetInUse(dataDir);
    return null;
  });
  if (found?.some((name) => !ignoredNames.has(name))) throw targetInUse(dataDir);
  const staging = found === null ? `${target}.part` : join(target, stagingName);
  await rm(staging, { recursive: true, force: true });
  await promisify(makeFolder)(staging);
  try {
    const result = await write(staging);
    await (found === null ? renameDurably(staging, target) : moveInto(target, staging));
    return result;
  } catch (error) {
    await rm(staging, { recursive: true, force: true });
    throw error;
  }
}

async function moveInto(target: string, staging: string): Promise<void> {
  const { uid, gid } = await stat(target);
  // Root restores into the volume of the user that runs the node.
  if (process.getuid?.() === 0 && uid !== 0)
    for (const name of await readdir(staging, { recursive: true }))
      await lchown(join(staging, name), uid, gid);
  const names = (await readdir(staging)).toSorted((a, b) => Number(a === 'wal') - Number(b === 'wal'));
  for (const name of names) await renameDurably(join(staging, name), join(target, name));
  await rmdir(staging);
}

/** Writes one log into a new directory. */
export class NewLog {
  readonly #groupId: number;
  readonly #owner: NewLogOwner;
  readonly #term: number;
  readonly #storage: WriteAheadLog;
  readonly snapshots: SnapshotFiles;
  /** The ID of the log that is copied, and its last index so far. */
  #source = { log: 0, index: 0 };

  /** @param term no term in the new log is lower than this. */
  constructor(folder: string, groupId: number, term: number, owner: NewLogOwner) {
    const disk = fileDisk(folder);
    this.#groupId = groupId;
    this.#term = term;
    this.#owner = owner;
    this.#storage = new WriteAheadLog({ disk });
    this.snapshots = new SnapshotFiles({ disk });
  }

  async open(): Promise<void> {
    await toPromise((done) => this.#storage.recover(this.#groupId, done));
    await toPromise((done) => this.snapshots.recover(this.#groupId, done));
    await this.#write({ hardState: { term: this.#term, vote: null } });
  }

  /** Requests an index jump, and records the owner and the origin of the log. Call it after all contents are written. */
  async finish(kind: OriginKind): Promise<void> {
    const { log, index } = this.#source;
    const command = encodeJump(0);
    await this.#write({
      entries: [{ index: index + 1, term: this.#term, kind: 'noop', session: null, command }],
    });
    await this.#recordOrigin(newOrigin(kind, log, index));
  }

  /** Writes the whole log of a new group. Its origin depends on the commands, so that voters with different seeds refuse each other. */
  static async seed(dataDir: string, seed: LogSeed, owner: NewLogOwner): Promise<void> {
    const log = new NewLog(join(dataDir, seed.folder), seed.groupId, seedTerm, owner);
    try {
      await log.open();
      await log.append(entriesOfSeed(seed));
      await log.#recordOrigin(originOfSeed(seed.commands.reduce((crc, command) => crc32c(command, crc), 0)));
    } finally {
      await log.close();
    }
  }

  #recordOrigin(origin: number): Promise<void> {
    const { nodeId, voters } = this.#owner;
    return this.#write({
      hardState: { term: this.#term, vote: null },
      storage: storageOfNewLog(nodeId, voters, origin),
    });
  }

  /** Makes the log begin after this snapshot. @param image is closed in any case. */
  async beginWith({ meta }: Pick<StoredSnapshot, 'meta'>, image: ByteSource): Promise<void> {
    this.#source = { log: meta.storages?.log ?? 0, index: meta.index };
    const newMeta = metaOfNewLog(meta, this.#owner.voters);
    const saved = await toPromise<StoredSnapshot>((done) =>
      this.snapshots.save(this.#groupId, newMeta, image, done),
    );
    await toPromise<void>((done) => this.snapshots.keepOnly(this.#groupId, [saved.id], done));
    await this.#write({ base: { index: meta.index, term: meta.term } });
  }

  async append(entries: readonly Entry[]): Promise<void> {
    const { log, index } = this.#source;
    this.#source = { log: log || logIdIn(entries), index: entries.at(-1)?.index ?? index };
    for (const batch of batchesOf(entries)) await this.#write({ entries: batch.map(entryOfNewLog) });
  }

  close(): Promise<void> {
    return toPromise<void>((done) => this.#storage.close(done));
  }

  #write(write: Partial<LogWrite>): Promise<void> {
    const whole = { hardState: null, base: null, truncateAfter: null, entries: [], ...write };
    return toPromise<void>((done) => this.#storage.write(this.#groupId, whole, done));
  }
}
