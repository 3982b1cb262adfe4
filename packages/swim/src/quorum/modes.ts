/** What an application may do with data during a partition. Each kind of data has a mode. */
export type PartitionMode = 'strict' | 'read-only-stale' | 'available';

/** Whether a node holds quorum, and for how long it has been without. */
export interface Standing {
  readonly holdsQuorum: boolean;
  /** Time since the node last held quorum; 0 while it does, Infinity if it never did. */
  readonly withoutQuorumMs: number;
}

/** Whether an operation is allowed in a partition. */
export type Permission =
  /** `stale`: the other side may have newer writes. `merges`: both sides may write, so their writes must be merged afterwards. */
  | { readonly allowed: true; readonly stale: boolean; readonly merges: boolean }
  | { readonly allowed: false; readonly reason: 'no_quorum' | 'too_stale' };

/**
 * - `strict`: without quorum nothing is read or written.
 * - `read-only-stale`: without quorum reads are served for `staleMaxMs`, and marked; writes are refused.
 * - `available`: reads and writes are allowed on every side, and on nodes that stood down. For data that can be merged (CRDT, last write
 *   wins).
 */
export function permits(
  mode: PartitionMode,
  operation: 'read' | 'write',
  { holdsQuorum, withoutQuorumMs }: Standing,
  staleMaxMs = 30_000,
): Permission {
  if (holdsQuorum) return { allowed: true, stale: false, merges: false };
  switch (mode) {
    case 'strict':
      return { allowed: false, reason: 'no_quorum' };
    case 'read-only-stale':
      if (operation === 'write') return { allowed: false, reason: 'no_quorum' };
      if (withoutQuorumMs > staleMaxMs) return { allowed: false, reason: 'too_stale' };
      return { allowed: true, stale: true, merges: false };
    case 'available':
      return { allowed: true, stale: true, merges: operation === 'write' };
  }
}
