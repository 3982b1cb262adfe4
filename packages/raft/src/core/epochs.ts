/**
 * The epochs of a Raft log: one record per leader, with a random ID, like the timeline history of PostgreSQL.
 *
 * An index and a term identify an entry only while no quorum forgets (log matching, thesis 3.5). Voters on old copies of their disks can
 * reach the same terms and indexes again, but never draw the same ID. Epochs are annotations, so snapshots keep them, and so does a
 * leader that records none.
 */
import type { Annotations } from './storages.ts';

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

/** Every election writes all of them, about 40 bytes each. */
export const epochsMax = 64;
const prefix = 'epoch ';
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

/** Adds an epoch, and drops the oldest beyond the limit. */
export function withEpoch(
  annotations: Annotations,
  { index, term, id, commitIndex, wallMs }: Epoch,
): Annotations {
  const fields = [term, id, commitIndex, wallMs].map((field) => field.toString(radix));
  const next = new Map(annotations).set(prefix + fields.join(' '), index);
  for (const name of [...next.keys()].filter((key) => key.startsWith(prefix)).slice(0, -epochsMax))
    next.delete(name);
  return next;
}
