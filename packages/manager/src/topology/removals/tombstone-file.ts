/** `tombstones.json` in the data directory: the ID of this node's storage, and the tombstones that it keeps. */
import type { Disk, Logger } from '@cluster/core';
import { decodeJson, describeError, encodeJson } from '@cluster/core/support';
import * as z from 'zod';
import { readStateFile, replaceStateFile } from '../../base/state-file.ts';
import { storageIdSchema, tombstonesSchema } from '../../network/messaging/removal-schemas.ts';

const fileName = 'tombstones.json';
/** The storage that is a member of the main group under the name of a removed node. */
const successorSchema = z.object({
  nodeId: z.string(),
  storageId: storageIdSchema,
  /** Of its last process that named the storage in a handshake. */
  bootTag: z.string().nullable(),
});
export type Successor = Readonly<z.output<typeof successorSchema>>;
const schema = z.object({
  storageId: storageIdSchema,
  tombstones: tombstonesSchema,
  /** Since 0.8. */
  successors: z.array(successorSchema).readonly().optional(),
});
export type StoredTombstones = Readonly<z.output<typeof schema>>;

/** The stored tombstones of a node. */
export interface TombstoneFile {
  readonly initial: StoredTombstones;
  /** False if there was no file to read `initial` from. */
  readonly isStored: boolean;
  /** Writes complete in the order of the calls. */
  store(content: StoredTombstones): Promise<void>;
}

/** A corrupt file is replaced. That is safe: no tombstone names the new storage ID, and the peers send their tombstones again. */
export async function openTombstoneFile(
  disk: Disk,
  logger: Logger,
  newStorageId: string,
): Promise<TombstoneFile> {
  let stored: StoredTombstones | null = null;
  try {
    const bytes = await readStateFile(disk, fileName);
    stored = bytes && decodeJson(schema, bytes, { expected: 'tombstones', bytesMax: Infinity });
  } catch (error) {
    logger.log('warn', `cannot read ${fileName}, replacing it`, { error: describeError(error) });
  }
  let storing = Promise.resolve();
  return {
    initial: stored ?? { storageId: newStorageId, tombstones: [] },
    isStored: stored !== null,
    store: (content) =>
      (storing = storing
        .catch(() => undefined)
        .then(() => replaceStateFile(disk, fileName, encodeJson(content)))),
  };
}
