/** Which shards get far more calls than the others. */

/** Below this many calls per second, no shard is hot. */
const callsMin = 10;
const medianMultiplier = 3;

/** Those with three times the calls per second of the median shard, or of the other one of two. */
export function hotShards<T extends { readonly reads: number; readonly writes: number }>(
  shards: readonly T[],
): readonly T[] {
  const callsTo = ({ reads, writes }: T): number => reads + writes;
  const median = shards.map(callsTo).toSorted((a, b) => a - b)[Math.floor((shards.length - 1) / 2)] ?? 0;
  return shards.filter((shard) => callsTo(shard) >= Math.max(callsMin, medianMultiplier * median));
}
