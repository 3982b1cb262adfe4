/**
 * Splits a text of SQL into statements, and classifies them by their words alone. What a statement may do is decided when it is compiled:
 * see node/authorizer.ts.
 */
import { ClusterError } from '@cluster/core/thread';
import { sqlTokens } from '@cluster/transactions/thread';
import { StatementEnds } from './split.ts';

export interface Statement {
  readonly sql: string;
  /** Its first word, in lower case. */
  readonly verb: string;
  readonly readOnly: boolean;
  /** Whether it inserts, updates or deletes, and so has a number of changed rows. */
  readonly changesRows: boolean;
  /** Number of values that it takes. */
  readonly paramCount: number;
  /** Whether it has parameters with names. The manager gives numbers to those whose values have names. */
  readonly hasNames: boolean;
}

const reads = new Set(['select', 'values', 'explain']);
const changes = new Set(['insert', 'update', 'delete', 'replace']);
const changesSchema = new Set(['create', 'drop', 'alter', 'reindex', 'analyze']);
const ofTransactions = new Set(['begin', 'commit', 'end', 'rollback', 'savepoint', 'release']);

const refuse = (code: string, message: string, advice: string): ClusterError =>
  new ClusterError({ code, fault: 'caller', message, advice });

/** The state while a statement is read. */
class Reading {
  readonly start: number;
  first = '';
  changesData = false;
  paramCount = 0;
  hasPlainParams = false;
  depth = 0;
  /** The last word or sign, for pairs that mean something together. */
  last = '';
  readonly names = new Set<string>();

  constructor(start: number) {
    this.start = start;
  }
}

let latest: { readonly text: string; readonly statements: readonly Statement[] } | null = null;

/**
 * The statements of a text, in order. They are remembered until the next text, because each text is asked for several times in a row.
 * @throws ClusterError `SQL_EMPTY`, `SQL_NOT_ALLOWED`, `SQL_PARAMETERS_UNNAMED`
 */
export function parseStatements(text: string): readonly Statement[] {
  if (latest?.text !== text) latest = { text, statements: parse(text) };
  return latest.statements;
}

function parse(text: string): readonly Statement[] {
  if (text.includes('\0'))
    throw refuse(
      'SQL_NOT_ALLOWED',
      'The text of a statement has the character 0 in it.',
      'Give what holds it as a parameter, in bytes.',
    );
  const statements: Statement[] = [];
  const plain: boolean[] = [];
  const ends = new StatementEnds();
  let reading: Reading | null = null;
  const finish = (end: number): void => {
    if (reading === null) return;
    plain.push(reading.hasPlainParams);
    statements.push(statementOf(reading, text.slice(reading.start, end)));
    reading = null;
  };
  for (const { kind, start, end } of sqlTokens(text)) {
    const word = kind === 'word' || kind === 'sign' ? text.slice(start, end).toLowerCase() : '';
    if (reading === null) {
      if (word === ';') continue;
      reading = new Reading(start);
      reading.first = kind === 'word' ? word : text.slice(start, end);
    }
    if (ends.take(word)) {
      finish(start);
      continue;
    }
    if (kind === 'parameter') countParameter(reading, text.slice(start, end));
    read(reading, word);
  }
  finish(text.length);
  if (statements.length === 0)
    throw refuse('SQL_EMPTY', 'The text holds no statement.', 'Send a statement of SQL.');
  if (statements.length > 1 && plain.includes(true))
    throw refuse(
      'SQL_PARAMETERS_UNNAMED',
      'A text of several statements has a parameter that is just a question mark.',
      'Give the parameters by name (:item) or by number (?1).',
    );
  return statements;
}

function read(reading: Reading, word: string): void {
  if (word === '(') reading.depth++;
  if (word === ')') reading.depth--;
  // `replace(…)` is a function.
  if (reading.depth === 0 && changes.has(reading.last) && word !== '(') reading.changesData = true;
  if (word === 'deferred' && reading.last === 'initially')
    throw refuse(
      'SQL_NOT_ALLOWED',
      'A foreign key that is checked at the end of a transaction is not offered.',
      'Leave INITIALLY DEFERRED out, and write the rows in an order that keeps the key.',
    );
  reading.last = word;
}

function countParameter(reading: Reading, parameter: string): void {
  if (parameter === '?') {
    reading.hasPlainParams = true;
    reading.paramCount++;
  } else if (parameter.startsWith('?')) {
    reading.paramCount = Math.max(reading.paramCount, Number(parameter.slice(1)));
  } else if (!reading.names.has(parameter)) {
    reading.names.add(parameter);
    reading.paramCount++;
  }
}

function statementOf({ first, changesData, paramCount, names }: Reading, sql: string): Statement {
  const readOnly = reads.has(first) || (first === 'with' && !changesData);
  const changesRows = changes.has(first) || (first === 'with' && changesData);
  if (readOnly || changesRows || changesSchema.has(first))
    return { sql, verb: first, readOnly, changesRows, paramCount, hasNames: names.size > 0 };
  throw refuse(
    'SQL_NOT_ALLOWED',
    `A statement cannot begin with ${first.toUpperCase()}.`,
    ofTransactions.has(first)
      ? 'Put the statements into one text, with semicolons: all of it happens, or nothing.'
      : 'Queries, changes of data and changes of the schema are offered; settings of a connection are not.',
  );
}

/** Checks the number of values, because SQLite takes a missing one for NULL. @throws ClusterError `SQL_PARAMETER_COUNT` */
export function checkCount(statements: readonly Statement[], params: readonly unknown[]): void {
  const count = Math.max(0, ...statements.map(({ paramCount }) => paramCount));
  if (count === params.length) return;
  throw refuse(
    'SQL_PARAMETER_COUNT',
    `The statement takes ${count} values, and ${params.length} were given.`,
    'Give one value for each parameter.',
  );
}
