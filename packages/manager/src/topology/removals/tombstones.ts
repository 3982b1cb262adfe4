/** The tombstones that a node keeps. They merge in any order, so nodes that have exchanged theirs keep the same ones. */
import { type Storage, type Tombstone, tombstonesMax } from '../../network/messaging/removal-schemas.ts';

/** Far longer than a dead member stays listed by default. */
const ageMsMax = 30 * 24 * 3_600_000;

export const keyOf = ({ nodeId, storage }: Tombstone): string =>
  JSON.stringify([nodeId, storage?.id, storage?.log]);

/** A node that is not a voter announces no log ID, so its storage ID decides alone. */
export const covers = ({ storage: removed }: Tombstone, storage: Storage | null): boolean =>
  storage !== null && removed?.id === storage.id && (storage.log === null || storage.log === removed.log);

/**
 * @param isInUse whether an old tombstone must stay, because its node may still be running.
 * @returns the newest ones. Those that were kept before are the same objects.
 */
export function merged(
  kept: readonly Tombstone[],
  added: readonly Tombstone[],
  nowMs: number,
  isInUse: (tombstone: Tombstone) => boolean,
): readonly Tombstone[] {
  const byKey = new Map<string, Tombstone>();
  for (const one of [...kept, ...added])
    if (one.atMs > (byKey.get(keyOf(one))?.atMs ?? -Infinity)) byKey.set(keyOf(one), one);
  return [...byKey]
    .filter(([, one]) => nowMs - one.atMs <= ageMsMax || isInUse(one))
    .toSorted(([aKey, a], [bKey, b]) => b.atMs - a.atMs || (aKey < bKey ? -1 : 1))
    .slice(0, tombstonesMax)
    .map(([, one]) => one);
}
