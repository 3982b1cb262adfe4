/** The messages by which members exchange their maps. Serf agents never get them. */
import type { Generation, Version } from './version.ts';

export interface WrittenEntry {
  readonly key: string;
  /** Null: deleted. */
  readonly value: Uint8Array | null;
  /** Number of the write that set this value. */
  readonly counter: number;
}

/** The writes of an owner after `from`, up to `upTo`; or its whole map. */
export interface MapDelta extends Generation {
  readonly owner: string;
  readonly from: number;
  readonly upTo: number;
  /** Tombstones up to this write have been removed, so the delta does not contain these deletions. */
  readonly collectedTo: number;
  readonly whole: boolean;
  /** In the order of their writes. */
  readonly entries: readonly WrittenEntry[];
}

export interface OwnerVersion extends Version {
  readonly owner: string;
}

/** A hash over all versions. When it equals the receiver's, both hold the same maps. */
export interface Summary {
  readonly type: 'summary';
  readonly from: string;
  readonly hash: number;
}

/** All versions that the sender has of owners after `after`, up to and including `until` (empty: to the end), sorted by name. */
export interface Digest {
  readonly type: 'digest';
  readonly from: string;
  readonly after: string;
  readonly until: string;
  readonly versions: readonly OwnerVersion[];
}

/** `offer`: the sender has these versions. `want`: the sender has only these versions, and requests newer ones. */
export interface Versions {
  readonly type: 'offer' | 'want';
  readonly from: string;
  readonly versions: readonly OwnerVersion[];
}

export interface Deltas {
  readonly type: 'deltas';
  readonly from: string;
  /** Whether the response was truncated, so that the receiver has to request the rest. */
  readonly more: boolean;
  readonly deltas: readonly MapDelta[];
}

/** A message by which members exchange their maps. */
export type MetadataMessage = Summary | Digest | Versions | Deltas;
