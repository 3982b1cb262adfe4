/** Recognises the writes that need the command version with `hiddenKeys`. All others keep the former one, so a downgrade stays possible. */
import type { Statement } from '@cluster/transactions';
import { sqlTokens } from '@cluster/transactions/thread';

/** Whether a transaction may hide a table behind a temporary one while it changes foreign keys or what they refer to. */
export const mayHideKeys = (statements: readonly Pick<Statement, 'sql'>[]): boolean =>
  statements.some(({ sql }) => /temp/i.test(sql) && namesTemporaryObject(sql)) &&
  statements.some(({ sql }) => /virtual|references|rename/i.test(sql));

/** `CREATE TEMP`, or the schema `temp` in any quotes. */
function namesTemporaryObject(sql: string): boolean {
  let last = '';
  for (const { start, end } of sqlTokens(sql)) {
    const word = end - start > 'temporary'.length ? '' : sql.slice(start, end).toLowerCase();
    if (last === 'create' ? /^temp(?:orary)?$/.test(word) : word === '.' && /^\W?temp\W?$/.test(last))
      return true;
    last = word;
  }
  return false;
}
