/** What the engine simulation checks, besides the invariants of placement. */
export const invariants = {
  exactlyOnce: 'a write with an idempotency key is applied at most once while the key is retained',
  firstResult: 'every retry returns the first result',
  reuseRefused: 'a different write with a used key is refused',
  acknowledgedKept: 'an acknowledged write is in the data, where its result says',
  replicasEqual: 'the replicas have the same data and the same keys',
  bounded: 'an engine stores no more keys than the limit',
  expectedErrors: 'a rejected write has the details of its error',
} as const;
