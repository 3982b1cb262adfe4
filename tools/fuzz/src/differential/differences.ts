/**
 * The differences from SQLite that the differential fuzzer expects or avoids. Any other difference is a failure. Each value is a phrase of
 * the section "Differences from SQLite" in the README of `@cluster/sql`, and a test checks that it is there.
 */
export const differences = {
  writerWaits: 'A writer waits for the write lock',
  snapshotStart: "A transaction's snapshot begins at its first query",
  staleSnapshot: 'continues if its queries still return the same rows',
  counters: 'A failed statement, DDL, an FTS5 update or its flush does not set',
  rebuild: 'A batch or script that drops a table with foreign keys off',
  otherStream: 'can apply to a table rebuild on another connection of its token',
  rename: 'succeeds although a view or trigger refers to a missing table',
  connectionPerCall: 'Each call of `libsqlClient()` has its own connection',
  integralNumber: 'an integral number binds as INTEGER',
  infinity: 'infinity is returned as the text `Infinity`',
  temporary: 'a temporary table or view that its transaction does not drop',
} as const;

export type Difference = keyof typeof differences;
