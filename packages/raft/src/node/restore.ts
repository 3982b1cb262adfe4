/** Restores a backup to the data directory of a node in a new cluster. */
import { join } from 'node:path';
import { callbackify } from 'node:util';
import type { ClusterError } from '@cluster/core';
import { calls } from '../arguments.ts';
import { type BackupHead, decodeEntries } from '../backup/format.ts';
import type { Entry } from '../core/types.ts';
import { crc32c } from '../crc32c.ts';
import type { ByteSource } from '../ports.ts';
import { decodeTrailer, HeadDecoder } from '../snapshots/format.ts';
import { type BackupInput, BackupReader, type BackupReadOptions } from './backup-reader.ts';
import { NewLog, type NewLogOwner, writeNewFolder } from './new-data-directory.ts';

/** A log that was restored from a backup. */
export interface RestoredLog {
  readonly groupId: number;
  /** The new log holds everything that was applied up to this index at the node where the backup was taken. */
  readonly index: number;
  /** The ID of that node. */
  readonly takenAt: string;
}

/**
 * Writes the data directory of a voter of a new cluster from a backup. Run it for each voter, with the same file and
 * the same `voters`; or for a single voter, and add the other nodes later. The state machine must start empty.
 * Voters that were restored from different backups refuse each other. The new log continues at a far higher index, unless the
 * state machine takes no snapshots.
 *
 * @throws ClusterError `RAFT_BACKUP_DAMAGED`, `RAFT_FOLDER_NOT_EMPTY`, `RAFT_STORAGE_FAILED`. No partial directory is
 * left.
 */
export async function restoreBackup(
  file: BackupInput,
  owner: NewLogOwner,
  { onWarning }: BackupReadOptions = {},
): Promise<readonly RestoredLog[]> {
  const { dataDir, nodeId, voters } = owner ?? {};
  calls.check('restoreBackup', { file, dataDir, nodeId, voters });
  return writeNewFolder(owner.dataDir, async (folder) => {
    const source = new BackupReader(file, onWarning);
    const restored: RestoredLog[] = [];
    for await (const head of source.logs()) {
      if (head.isSeed === true) await restoreSeed(source, head, folder, owner);
      else restored.push(await restoreOne(source, head, folder, owner));
    }
    return restored;
  });
}

async function restoreSeed(
  source: BackupReader,
  head: BackupHead,
  dataDir: string,
  owner: NewLogOwner,
): Promise<void> {
  const commands: Uint8Array[] = [];
  for await (const entries of entriesIn(source, head))
    commands.push(...entries.map(({ command }) => command));
  await NewLog.seed(dataDir, { groupId: head.groupId, folder: head.folder, commands }, owner);
}

async function restoreOne(
  source: BackupReader,
  head: BackupHead,
  folder: string,
  owner: NewLogOwner,
): Promise<RestoredLog> {
  const { groupId, index, nodeId: takenAt, term } = head;
  const log = new NewLog(join(folder, head.folder), groupId, term, owner);
  try {
    await log.open();
    if (head.snapshot !== null) await copySnapshot(source, head, log);
    else for await (const entries of entriesIn(source, head)) await log.append(entries);
    await log.append(closingEntries(head));
    await log.finish('restored');
  } finally {
    await log.close();
  }
  return { groupId, index, takenAt };
}

const closingEntries = ({ closing = [], index, term }: BackupHead): readonly Entry[] =>
  closing.map((hex, at) => ({
    index: index + 1 + at,
    term,
    kind: 'command',
    session: null,
    command: new Uint8Array(Buffer.from(hex, 'hex')),
  }));

async function* entriesIn(source: BackupReader, { index }: BackupHead): AsyncGenerator<readonly Entry[]> {
  let last = 0;
  for await (const piece of source.pieces()) {
    const entries = decodeEntries(piece, last);
    if (entries === null) throw source.damaged(`the data after entry ${last} is invalid`);
    yield entries;
    last += entries.length;
  }
  if (last !== index) throw source.damaged(`it ends with entry ${last} instead of ${index}`);
}

/** Writes the snapshot with the new log's metadata, in one pass. Its first chunks are the header, and its last one is the trailer. */
async function copySnapshot(
  source: BackupReader,
  { groupId, snapshot: id }: BackupHead,
  log: NewLog,
): Promise<void> {
  if (id === null) return;
  const pieces = source.pieces();
  const take = async (): Promise<Uint8Array | null> => (await pieces.next()).value ?? null;
  const head = new HeadDecoder(groupId);
  let meta: ReturnType<HeadDecoder['add']> = 'more';
  while (meta === 'more') meta = head.add((await take()) ?? new Uint8Array(0));
  if (meta?.index !== id.index || meta.term !== id.term)
    throw source.damaged('its snapshot header is invalid');
  let { crc, bytes } = head;
  let ahead = await take();
  const next = async (): Promise<Uint8Array | null> => {
    const piece = ahead ?? new Uint8Array(0);
    ahead = await take();
    bytes += piece.length;
    if (ahead !== null) {
      crc = crc32c(piece, crc);
      return piece;
    }
    if (bytes !== id.bytes) throw source.damaged(`its snapshot has ${bytes} bytes instead of ${id.bytes}`);
    if (crc !== id.crc || decodeTrailer(piece) !== crc)
      throw source.damaged('its snapshot checksum is wrong');
    return null;
  };
  const read = callbackify(next);
  const image: ByteSource = {
    next: (done) =>
      read((error, value) => done(error ? { ok: false, error: error as ClusterError } : { ok: true, value })),
    close: () => undefined,
  };
  await log.beginWith({ meta }, image);
}
