/** @packageDocumentation A small entry point for a database's worker threads, each of which loads its own copy. */
export { applyTransactionEntry, type Holder, type LockOutcome, lockOutcomeOf } from './ports/held-data.ts';
export { type SqlToken, sqlTokens } from './sql/sql-tokens.ts';
