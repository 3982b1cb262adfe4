/**
 * Error text in the results of commands before version 3.
 *
 * Replicas compare checksums of their results, so during a rolling upgrade every release must store the same bytes for the same command.
 * Results of older commands are therefore stored in the old wording, and translated back when they are read.
 */
import type { SqlResult } from '../../results.ts';

/** The current wording and the stored one. `{}` stands for a value. */
const wordings = [
  ['{} is specific to one replica and is not supported here', '{} tells of one copy only'],
  ['the function {}() is not supported here', 'the function {} is not offered'],
  ['PRAGMA {} is not supported here', 'the setting {} is not offered'],
  ['the virtual table module {} is not supported', 'tables of the kind {} are not offered'],
  [
    'temporary objects, ATTACH and transaction control are not supported here',
    'temporary tables, other files and transactions of a connection are not offered',
  ],
  [
    'names that begin with {} are reserved for internal tables',
    'names that begin with {} belong to the cluster',
  ],
  ['table {} contains the maximum rowid, {}', '{} has a row with the largest number there is, {}'],
  ['a table has reached the maximum rowid, {}', 'a table has used up its numbers, which end with {}'],
  ['the result exceeds the limit of {} bytes', 'its result has more than {} bytes'],
  ['a string cannot contain NUL: pass it as a blob', 'a text cannot hold the character 0: give it as bytes'],
  ['the command is not a SQL statement', 'the command is no statement of SQL'],
  ['the database is locked by transaction {}', 'transaction {} holds the data'],
  [
    'the current time and random() are not available in this transaction: pass the value as a parameter',
    'a transaction over several databases has no clock and no chance: give the value as a parameter',
  ],
  ['randomblob() is limited to {} bytes in a write', 'randomblob() gives at most {} bytes in a write'],
  ['The SQL string contains a NUL character', 'The text of a statement has the character 0 in it'],
  ['The SQL string contains no statement', 'The text holds no statement'],
  [
    'A multi-statement string cannot use the anonymous parameter "?"',
    'A text of several statements has a parameter that is just a question mark',
  ],
  [
    'Deferred foreign keys need command version 3 on all nodes',
    'A foreign key that is checked at the end of a transaction is not offered',
  ],
  ['Expected {} parameters, but received {}', 'The statement takes {} values, and {} were given'],
] as const;

function translator(pairs: readonly (readonly [string, string])[]): (result: SqlResult) => SqlResult {
  const rules = pairs.map(([from, to]) => ({
    pattern: new RegExp(`^${from.replace(/[()?.]/g, '\\$&').replaceAll('{}', '(.*)')}$`, 's'),
    parts: to.split('{}'),
  }));
  return (result) => {
    if (result.ok) return result;
    for (const { pattern, parts } of rules) {
      const values = pattern.exec(result.error)?.slice(1);
      if (values !== undefined)
        return { ...result, error: parts.map((part, at) => part + (values[at] ?? '')).join('') };
    }
    return result;
  };
}

export const inStoredWording = translator(wordings);
export const inCurrentWording = translator(wordings.map(([current, stored]) => [stored, current]));
