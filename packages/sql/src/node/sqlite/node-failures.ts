/**
 * Tells failures of this node's disk or memory from errors of a statement. The latter are results, the same on every replica. The former
 * are not: the other replicas execute the statement, so this one must retry or stop.
 */
import { resultCodeOf } from './driver.ts';

export const full = 'database or disk is full';

/** SQLITE_INTERNAL, PERM, BUSY, NOMEM, READONLY, INTERRUPT, IOERR, CORRUPT, FULL, CANTOPEN, PROTOCOL, NOTADB. */
const codes = new Set([2, 3, 5, 7, 8, 9, 10, 11, 13, 14, 15, 26]);
/** CORRUPT_VTAB and CORRUPT_INDEX: an index on `date(a)` gives this error on every replica when `a` is the text 'now'. */
const codesOfStatements = new Set([267, 779]);
/**
 * SQLite's messages for these codes. Errors of statements with rows come without a code, and a trigger may raise the same message:
 * then the engine gets the code through `Connection.forErrors`.
 */
const messages = new Set([
  full,
  'access permission denied',
  'attempt to write a readonly database',
  'database disk image is malformed',
  'database is locked',
  'disk I/O error',
  'file is not a database',
  'interrupted',
  'locking protocol',
  'out of memory',
  'unable to open database file',
]);

/** SQLite returns this error for a full disk, and for an AUTOINCREMENT table that has run out of rowids. */
export const isFull = (error: unknown): boolean => error instanceof Error && error.message.includes(full);

export const isCorrupt = (error: unknown): boolean =>
  error instanceof Error && error.message === 'database disk image is malformed';

/** An error of a system call of Node, such as `ENOSPC`. */
export const isSystemError = (error: unknown): boolean => error instanceof Error && 'syscall' in error;

/** A check has shown that the files of this replica are corrupt. */
export class CorruptFile extends Error {}

/**
 * What SQLite and FTS5 say about a corrupt file. Statements can cause the same errors in an intact one, so they are only a reason to verify
 * it.
 */
export const suggestsCorruption = (error: unknown): boolean =>
  error instanceof Error &&
  /disk image is malformed|malformed database schema|not a database|file format|vtable constructor failed|fts5: (?:corrupt|missing row|checksum)/.test(
    error.message,
  );

let onSuspicion: ((error: Error) => void) | null = null;

/**
 * Runs synchronous work. The listener sees each error that suggests corruption before it can become the result of a statement, since all of
 * those pass through {@link isNodeFailure}. It may throw {@link CorruptFile} instead.
 */
export function watchingForCorruption<T>(listener: (error: Error) => void, work: () => T): T {
  onSuspicion = listener;
  try {
    return work();
  } catch (error) {
    if (!(error instanceof CorruptFile) && suggestsCorruption(error)) listener(error as Error);
    throw error;
  } finally {
    onSuspicion = null;
  }
}

/** @throws CorruptFile, which is neither a result nor worth a retry */
export function isNodeFailure(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  if (error instanceof CorruptFile) throw error;
  if (suggestsCorruption(error)) onSuspicion?.(error);
  const code = resultCodeOf(error);
  if (code === undefined) return messages.has(error.message);
  return codes.has(code & 0xff) && !codesOfStatements.has(code);
}
