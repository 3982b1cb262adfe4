/** Binds parameters as SQLite clients pass them: by position, by name, or both. */
import type { SqlValue, Statement } from '@cluster/transactions';
import { sqlTokens } from '@cluster/transactions/thread';
import { SqliteError } from './sqlite-error.ts';

/** A REAL without a fraction. The driver would bind the plain number as an INTEGER. */
export class WholeReal {
  readonly value: number;

  constructor(value: number) {
    this.value = value;
  }
}

export type GivenValue = SqlValue | WholeReal;

export interface GivenValues {
  readonly args?: readonly GivenValue[] | undefined;
  /** With or without the prefix, as in `:name`. */
  readonly named?: Readonly<Record<string, GivenValue>> | undefined;
}

export interface BoundStatement extends Statement {
  /** How each parameter was written, by position. Missing if the SQL was not rewritten. */
  readonly spellings?: readonly string[];
}

/**
 * The statement with numbered parameters, as in `?1`, unless it has only `?`. The numbers are those that SQLite assigns.
 * @param first the number of the first parameter, if the statement becomes part of a longer string.
 * @throws SqliteError for a parameter without a value, and a value without a parameter.
 */
export function numbered(
  sql: string,
  { args = [], named = {} }: GivenValues,
  first?: number,
): BoundStatement {
  const isPlain = (values: readonly GivenValue[]): values is readonly SqlValue[] =>
    !values.some((value) => value instanceof WholeReal);
  if (first === undefined && !/[:@$]/.test(sql) && Object.keys(named).length === 0 && isPlain(args))
    return { sql, params: args };
  const names = new Map<string, number>();
  const params: SqlValue[] = [];
  const spellings: string[] = [];
  const used = new Set<string>();
  let [text, copied, last] = ['', 0, 0];
  for (const { kind, start, end } of sqlTokens(sql)) {
    if (kind !== 'parameter') continue;
    const sign = sql.slice(start, end);
    const isName = !sign.startsWith('?');
    const number = isName ? (names.get(sign) ?? last + 1) : sign === '?' ? last + 1 : Number(sign.slice(1));
    last = Math.max(last, number);
    if (isName) names.set(sign, number);
    const name = [sign, sign.slice(1)].find((one) => Object.hasOwn(named, one));
    const value = name === undefined ? args[number - 1] : named[name];
    if (value === undefined)
      throw new SqliteError(
        'SQLITE_ERROR',
        `no value was given for the parameter ${sign === '?' ? `?${number}` : sign}`,
      );
    if (name !== undefined) used.add(name);
    params[number - 1] = value instanceof WholeReal ? value.value : value;
    spellings[number - 1] = sign;
    const parameter = `?${number + (first ?? 1) - 1}`;
    text += sql.slice(copied, start) + (value instanceof WholeReal ? `(${parameter}+0.0)` : parameter);
    copied = end;
  }
  const unused = Object.keys(named).find((name) => !used.has(name));
  if (unused !== undefined) throw new SqliteError('SQLITE_ERROR', `the statement has no parameter ${unused}`);
  if (args.length > last)
    throw new SqliteError('SQLITE_ERROR', `${args.length} values were given for ${last} parameters`);
  // The statement may skip numbers.
  return { sql: text + sql.slice(copied), params: Array.from(params, (value) => value ?? null), spellings };
}

/** SQLite names a column after its expression. This restores the parameters in such a name as the client wrote them. */
export const columnName = (name: string, spellings: readonly string[]): string =>
  name.replace(
    /'[^']*'|\(\?(\d+)\+0\.0\)|\?(\d+)/g,
    (found, real?: string, plain?: string) => spellings[Number(real ?? plain) - 1] ?? found,
  );
