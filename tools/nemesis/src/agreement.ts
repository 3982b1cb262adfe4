/** Whether all replicas hold the same state, once they have applied the same log. */
interface Replica {
  /** Its last unsolicited status report. */
  readonly status: { readonly appliedIndex: number } | null;
  readonly digest: { readonly appliedIndex: number; readonly digest: string } | null;
  /** A digest request is pending. */
  asked: boolean;
}

/**
 * Null while unknown; it then requests digests that are missing or outdated. A digest covers a replica's entire state and takes
 * longer than the polling interval: a replica that is asked again before it has responded has no time left for its peers, and never
 * catches up.
 */
export function agreement<R extends Replica>(
  replicas: readonly R[],
  ask: (replica: R) => void,
): boolean | null {
  const indexes = new Set(replicas.map(({ digest }) => digest?.appliedIndex));
  if (indexes.size === 1 && !indexes.has(undefined))
    return new Set(replicas.map(({ digest }) => digest?.digest)).size === 1;
  for (const replica of replicas) {
    const { status, digest, asked } = replica;
    if (asked || (digest !== null && digest.appliedIndex === status?.appliedIndex)) continue;
    replica.asked = true;
    ask(replica);
  }
  return null;
}
