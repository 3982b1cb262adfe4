/**
 * Tells failures of this node's disk or memory from errors of a statement. The latter are results, the same on every replica. The former are not: the
 * other replicas execute the statement, so this one must retry or stop.
 */
import { resultCodeOf } from './driver.ts';

export const full = 'database or disk is full';

/** SQLITE_INTERNAL, PERM, BUSY, NOMEM, READONLY, INTERRUPT, IOERR, CORRUPT, FULL, CANTOPEN, PROTOCOL, NOTADB. */
const codes = new Set([2, 3, 5, 7, 8, 9, 10, 11, 13, 14, 15, 26]);
/** CORRUPT_VTAB and CORRUPT_INDEX: an index on `date(a)` gives this error on every replica when `a` is the text 'now'. */
const codesOfStatements = new Set([267, 779]);
/**
 * What SQLite says for these codes. Errors of statements with rows come without a code, and a trigger may raise the same text: then the
 * engine finds out the code by `Connection.forErrors`.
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

/** SQLite returns this error for a full disk, and for a table with AUTOINCREMENT that has used up its numbers. */
export const isFull = (error: unknown): boolean => error instanceof Error && error.message.includes(full);

export const isCorrupt = (error: unknown): boolean =>
  error instanceof Error && error.message === 'database disk image is malformed';

export function isNodeFailure(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  const code = resultCodeOf(error);
  if (code === undefined) return messages.has(error.message);
  return codes.has(code & 0xff) && !codesOfStatements.has(code);
}
