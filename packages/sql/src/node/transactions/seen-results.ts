/**
 * The results that a transaction's client has seen. They are compared when its statements run again, so a digest is enough for a large one.
 */
import { createHash } from 'node:crypto';
import { pack } from '../../packed.ts';
import type { SqlResult } from '../../results.ts';
import { bytesOf } from '../sqlite/rows.ts';

export type SeenResult = SqlResult | { readonly ok: true; readonly digest: string };

/** Hashing a smaller result would cost more than it saves. */
const keptBytesMax = 1024;

/** The form in which a result is kept until its transaction ends. */
export function toSeen(result: SqlResult): SeenResult {
  let bytes = 0;
  const isLarge = result.ok && result.rows.some((row) => (bytes += bytesOf(row)) > keptBytesMax);
  return isLarge ? { ok: true, digest: digestOf(result) } : result;
}

/** Whether a statement has the same result as before. */
export const isUnchanged = (result: SqlResult, seen: SeenResult): boolean =>
  'digest' in seen
    ? digestOf(result) === seen.digest
    : Buffer.compare(contentOf(result), contentOf(seen)) === 0;

const contentOf = (result: SqlResult): Uint8Array =>
  pack(result.ok ? [result.columns, result.rows, result.rowsAffected, result.lastInsertRowid] : result.error);

const digestOf = (result: SqlResult): string =>
  createHash('sha256').update(contentOf(result)).digest('base64');
