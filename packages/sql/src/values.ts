/**
 * Converts the parameters of a statement into a form that the SQLite driver stores unchanged. This happens on the node that accepts
 * the statement. So the Raft log has them in that form, and nodes of every release bind them alike.
 */
import { argumentError } from '@cluster/core/support';
import type { Statement } from '@cluster/transactions';
import { checkedValue, givenName, pathOf } from '@cluster/transactions/database';
import { sqlTokens } from '@cluster/transactions/thread';
import { checkCount, parseStatements } from './statements.ts';

/** The driver binds larger integers as REAL: 4937380689 would become '4937380689.0' in a TEXT column. */
const int32Max = 2 ** 31 - 1;
/** The driver binds positive numbers below this as 0. */
const positiveFloatMin = Number.EPSILON;

export const isTiny = (value: unknown): value is number =>
  typeof value === 'number' && value > 0 && value < positiveFloatMin;

/** @throws ClusterError `SQL_PARAMETER_COUNT`, `SQL_ARGUMENT_INVALID`, or the errors of `parseStatements` */
export function withExactValues({ sql, params }: Statement): Statement {
  const statements = parseStatements(sql);
  checkCount(statements, params);
  if (statements.some(({ hasNames }) => hasNames))
    throw invalid('params must be an object, because the statement has named parameters');
  /** Numbers of the parameters whose value is bound negated. */
  const turned = new Set<number>();
  const values = [...params].map((given, at) => {
    const name = givenName(params, at);
    const value = checkedValue(given, 'params', name);
    if (typeof value === 'string' && value.includes('\0'))
      throw invalid(
        `${pathOf('params', name)} contains a NUL character, which would truncate the string`,
        'Pass it as a Uint8Array.',
      );
    if (typeof value !== 'number') return value;
    if (Number.isSafeInteger(value)) return Math.abs(value) > int32Max ? BigInt(value) : value;
    if (!isTiny(value)) return value;
    turned.add(at + 1);
    return -value;
  });
  return { sql: turned.size === 0 ? sql : withNegatedParameters(sql, turned), params: values };
}

/** The driver keeps small negative numbers. */
function withNegatedParameters(sql: string, turned: ReadonlySet<number>): string {
  let [text, copied, last] = ['', 0, 0];
  for (const { kind, start, end } of sqlTokens(sql)) {
    if (kind !== 'parameter') continue;
    const number = end === start + 1 ? last + 1 : Number(sql.slice(start + 1, end));
    last = Math.max(last, number);
    if (!turned.has(number)) continue;
    text += `${sql.slice(copied, start)}(-?${number})`;
    copied = end;
  }
  return text + sql.slice(copied);
}

const invalid = (problem: string, advice?: string): Error =>
  argumentError('SQL_ARGUMENT_INVALID', problem, undefined, advice);
