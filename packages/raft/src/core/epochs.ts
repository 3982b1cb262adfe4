/**
 * The epochs of a Raft log: one record per leader, with a random ID, like the timeline history of PostgreSQL.
 *
 * An index and a term identify an entry only while no quorum forgets (log matching, thesis 3.5). Voters on old copies of their disks can
 * reach the same terms and indexes again, but never draw the same ID. Epochs are annotations, so snapshots keep them, and so does a
 * leader that records none.
 *
 * A log always keeps a contiguous suffix of its epochs. After a gap, the epoch before it would seem to cover the entries of the missing
 * ones, and would prove that the log has entries which another leader has overwritten.
 */
import { annotationsMax } from '../storages-codec.ts';
import type { Annotations, Storages } from './storages.ts';

/** The entries of one leader, up to the next epoch. */
export interface Epoch {
  /** Of its first entry. */
  readonly index: number;
  readonly term: number;
  readonly id: number;
  /** The log was known to be committed up to this index when the epoch began. */
  readonly commitIndex: number;
  /** When it began, by the leader's wall clock. */
  readonly wallMs: number;
}

/** Which history a replica has, and how much of it. */
export interface Lineage {
  /** Oldest first. */
  readonly epochs: readonly Epoch[];
  /** Whether earlier epochs may have been dropped. */
  readonly isPruned: boolean;
  /** The highest index that the replica knows to be committed, also from before a restart. 0 if it has lost its epochs. */
  readonly commitIndex: number;
  readonly lastIndex: number;
}

/** A log that has pruned epochs keeps at least these, and 0.9 takes a shorter list as complete. Every election writes all, about 50 bytes each. */
export const epochsMin = 64;
/** Also as JSON, in which replicas compare them. */
const epochBytesMax = 128;
const prefix = 'epoch ';
/** The index of the log's first epoch, while a list of `epochsMin` or more is still complete. */
const firstName = 'first epoch';
const radix = 36;
const decoded = new WeakMap<Annotations, readonly Epoch[]>();

export function epochsIn(annotations: Annotations | undefined): readonly Epoch[] {
  if (annotations === undefined) return [];
  const epochs =
    decoded.get(annotations) ??
    [...annotations].flatMap(([name, index]): Epoch | [] => {
      if (!name.startsWith(prefix)) return [];
      const fields = name.slice(prefix.length).split(' ');
      const [term = 0, id = 0, commitIndex = 0, wallMs = 0] = fields.map((one) =>
        Number.parseInt(one, radix),
      );
      return { index, term, id, commitIndex, wallMs };
    });
  decoded.set(annotations, epochs);
  return epochs;
}

export function hasPrunedEpochs(annotations: Annotations | undefined): boolean {
  const epochs = epochsIn(annotations);
  // A leader of 0.9 prunes epochs, and keeps the annotation.
  return epochs.length >= epochsMin && annotations?.get(firstName) !== epochs[0]?.index;
}

/**
 * Adds an epoch. A new leader does not know yet which ones its members need, so it drops the oldest only at the limit.
 * @param bytesMax the size of an entry that every member accepts.
 */
export function withEpoch(
  annotations: Annotations,
  { index, term, id, commitIndex, wallMs }: Epoch,
  bytesMax: number,
): Annotations {
  const fields = [term, id, commitIndex, wallMs].map((field) => field.toString(radix));
  const next = new Map(annotations).set(prefix + fields.join(' '), index);
  const epochs = epochsIn(annotations);
  if (epochs.length === epochsMin - 1) next.set(firstName, (epochs[0] as Epoch).index);
  const sizeMax = Math.min(annotationsMax, Math.floor(bytesMax / epochBytesMax));
  if (next.size <= sizeMax) return next;
  next.delete(firstName);
  return withLastEpochs(next, Math.max(epochsMin, epochs.length + 1 - (next.size - sizeMax)));
}

/**
 * Drops all but the last `epochsMin` epochs, once no member needs an earlier one.
 * @param sharedIndex every member has the log up to this committed index.
 */
export function withoutOldEpochs(annotations: Annotations, sharedIndex: number): Annotations {
  const epochs = epochsIn(annotations);
  const isPrunable = epochs.length > epochsMin && (epochs.at(-epochsMin) as Epoch).index <= sharedIndex;
  return isPrunable ? withLastEpochs(annotations, epochsMin) : annotations;
}

/**
 * The same storages, sharing the strings of the names with `previous`. A log keeps every version until it is compacted, and hundreds of
 * separate copies of a long list would take several times the memory of their entries.
 */
export function sharingNames(storages: Storages, previous: Annotations | undefined): Storages {
  if (previous === undefined || storages.annotations === undefined || previous.size <= epochsMin)
    return storages;
  decoded.delete(previous);
  const names = new Map(Array.from(previous.keys(), (name) => [name, name]));
  const shared = Array.from(
    storages.annotations,
    ([name, value]) => [names.get(name) ?? name, value] as const,
  );
  return { ...storages, annotations: new Map(shared) };
}

function withLastEpochs(annotations: Annotations, count: number): Annotations {
  const next = new Map(annotations);
  next.delete(firstName);
  for (const name of [...next.keys()].filter((key) => key.startsWith(prefix)).slice(0, -count))
    next.delete(name);
  return next;
}
