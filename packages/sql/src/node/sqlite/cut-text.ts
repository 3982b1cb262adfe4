/**
 * Before command version 5, replicas checksum the result of a write with each text cut at its first NUL. The caller gets the whole result,
 * which is kept beside the cut one.
 */
import type { SqlResult, SqlSuccess } from '../../results.ts';
import { packOutcome, type ScriptOutcome } from '../../script.ts';

type Table = Pick<SqlSuccess, 'columns' | 'rows'>;

/** By the rows of a cut result, which its copies share. */
export const wholeTables: WeakMap<Table['rows'], Table> = new WeakMap();

export const mayBeCut = (result: SqlResult): boolean => result.ok && wholeTables.has(result.rows);

export const withWholeText = (result: SqlResult): SqlResult =>
  result.ok ? { ...result, ...wholeTables.get(result.rows) } : result;

/** As `packOutcome`, for the results of a script that may be cut. */
export function packCutOutcome(outcome: ScriptOutcome): SqlSuccess {
  const packed = packOutcome(outcome);
  if (outcome.results.some(mayBeCut)) {
    const { columns, rows } = packOutcome({ ...outcome, results: outcome.results.map(withWholeText) });
    wholeTables.set(packed.rows, { columns, rows });
  }
  return packed;
}
