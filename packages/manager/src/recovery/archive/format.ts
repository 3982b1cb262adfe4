/**
 * The payloads of increments and bases.
 *
 *     increment   its parts, then its own object:  (group u32 · length u32 · bytes)*
 *                 The first frame is the head, as JSON. The others hold entries, as in a backup.
 *     base        its parts are an ordinary backup, and its own object is the manifest, as JSON.
 */
import * as z from 'zod';
import { catalogueRecordSchema } from '../../network/messaging/catalogue-schemas.ts';

const count = z.int().min(0);
const records = z.array(z.tuple([z.string(), z.string()])).readonly();

export const incrementHeadSchema = z.object({
  /** The point has every write that was acknowledged before this time. */
  startedMs: z.number(),
  groups: z
    .array(
      z.object({
        group: count,
        log: z.string(),
        /** The chain has all entries of this log after this index. */
        since: count,
        /** This increment has the entries after `after`, up to `index`. */
        after: count,
        index: count,
        /** The term of the entry at `index`. */
        term: count,
        /** The CRC-32C of its command, if known. After cold copies were put back, another entry can have that index and term. */
        checksum: count.optional(),
        /** The commands that a restore appends, in Base64. */
        closing: z.array(z.base64()).readonly().optional(),
      }),
    )
    .readonly(),
  /** Null for a cluster that has never had shards. */
  catalogue: catalogueRecordSchema.nullable(),
  /** All revocations, so that the newest increment alone has them; null if they are unknown. */
  revocations: records.nullable(),
  /** The other kept records: all of them, or the changes since the previous increment. Null if they are unknown. */
  records: z
    .object({ isComplete: z.boolean(), put: records, remove: z.array(z.string()).readonly() })
    .nullable(),
  /** What a replay depends on besides the entries, such as `sessionsMax` and the SQLite version. */
  environment: z.record(z.string(), z.union([z.string(), z.number()])),
});
export type IncrementHead = z.output<typeof incrementHeadSchema>;

export const manifestSchema = z.object({
  bytes: count,
  /** The size of each part but the last. */
  partBytes: z.int().min(1),
  /** The Raft logs, and where each is in the backup. The seeds precede the first. */
  groups: z
    .array(z.object({ group: count, log: z.string().nullable(), index: count, start: count, end: count }))
    .readonly(),
});
export type Manifest = z.output<typeof manifestSchema>;

export const frameHeadBytes = 8;
/** The group of the frame that holds the head. */
export const headFrame = 0xffff_ffff;
export const revokedPrefix = 'revoked/';

/** Whether a base and the chain's entries after it give the state at this point. */
export function covers(manifest: Manifest, groups: IncrementHead['groups']): boolean {
  const inBase = new Map(manifest.groups.map((one) => [one.group, one]));
  return groups.every(({ group, log, since, index }) => {
    const found = inBase.get(group);
    return found !== undefined && (found.log ?? log) === log && since <= found.index && found.index <= index;
  });
}

/** The Raft settings that decide which commands are applied, where the cluster has set them. */
export const sessionLimitsOf = ({ environment }: IncrementHead): Readonly<Record<string, number>> =>
  Object.fromEntries(
    ['sessionsMax', 'sessionResultsMax'].flatMap((name) =>
      name in environment ? [[name, Number(environment[name])]] : [],
    ),
  );
