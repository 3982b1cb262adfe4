/**
 * libSQL's protocol "Hrana" in its JSON form: what requests and answers look like, and what they mean for a connection.
 * https://github.com/tursodatabase/libsql/blob/main/docs/HRANA_3_SPEC.md
 */
import type { Shares } from '@cluster/core';
import type { SqlValue, Statement } from '@cluster/transactions';
import { sqlTokens } from '@cluster/transactions/thread';
import * as z from 'zod';
import { parseStatements } from '../../statements.ts';
import { numbered } from './bind.ts';
import type { Connection, SqlAnswer } from './connection.ts';
import { SqliteError } from './sqlite-error.ts';

const value = z.discriminatedUnion('type', [
  z.object({ type: z.literal('null') }),
  z.object({ type: z.literal('integer'), value: z.string().regex(/^-?\d{1,19}$/) }),
  z.object({ type: z.literal('float'), value: z.number() }),
  z.object({ type: z.literal('text'), value: z.string() }),
  z.object({ type: z.literal('blob'), base64: z.string() }),
]);
/** Some clients send null for what they leave out. */
const optional = <T extends z.ZodType>(schema: T) =>
  schema.nullish().transform((given) => given ?? undefined);
const text = { sql: optional(z.string()), sql_id: optional(z.int()) };
const statement = z.object({
  ...text,
  args: optional(z.array(value)),
  named_args: optional(z.array(z.object({ name: z.string(), value }))),
  want_rows: optional(z.boolean()),
});

type Condition =
  | { readonly type: 'ok' | 'error'; readonly step: number }
  | { readonly type: 'not'; readonly cond: Condition }
  | { readonly type: 'and' | 'or'; readonly conds: readonly Condition[] }
  | { readonly type: 'is_autocommit' };
const condition: z.ZodType<Condition> = z.lazy(() =>
  z.discriminatedUnion('type', [
    z.object({ type: z.enum(['ok', 'error']), step: z.int().nonnegative() }),
    z.object({ type: z.literal('not'), cond: condition }),
    z.object({ type: z.enum(['and', 'or']), conds: z.array(condition) }),
    z.object({ type: z.literal('is_autocommit') }),
  ]),
);
const batch = z.object({
  steps: z.array(z.object({ condition: optional(condition), stmt: statement })),
});
const request = z.discriminatedUnion('type', [
  z.object({ type: z.literal('close') }),
  z.object({ type: z.literal('execute'), stmt: statement }),
  z.object({ type: z.literal('batch'), batch }),
  z.object({ type: z.literal('sequence'), ...text }),
  z.object({ type: z.literal('describe'), ...text }),
  z.object({ type: z.literal('store_sql'), sql_id: z.int(), sql: z.string() }),
  z.object({ type: z.literal('close_sql'), sql_id: z.int() }),
  z.object({ type: z.literal('get_autocommit') }),
]);
const baton = optional(z.string());

export const pipelineRequest = z.object({ baton, requests: z.array(request) });
export const cursorRequest = z.object({ baton, batch });

type Text = { readonly [Key in keyof typeof text]: z.output<(typeof text)[Key]> };
type Batch = z.output<typeof batch>;
type HranaRequest = z.output<typeof request>;
type HranaValue = z.output<typeof value>;

/** The result of each step that has run; null for the others. */
interface BatchResult {
  readonly step_results: (ReturnType<typeof resultOf> | null)[];
  readonly step_errors: (ReturnType<typeof errorOf> | null)[];
}

/** What it takes to store a text, beside its characters. */
const textOverhead = 100;

/** The state of one stream: a connection, and the texts that its client has stored. */
export class HranaStream {
  readonly connection: Connection;
  readonly #texts = new Map<number, string>();
  readonly #stored: Shares;

  /** @param stored the characters in the texts of all streams, by client. */
  constructor(connection: Connection, stored: Shares) {
    this.connection = connection;
    this.#stored = stored;
  }

  /** Whether a new stream would do as well for the next request. */
  get isFresh(): boolean {
    return this.connection.isPlain && this.#texts.size === 0;
  }

  /** Executes a request. An error is an answer, too. */
  async answer(request: HranaRequest): Promise<object> {
    try {
      return { type: 'ok', response: { type: request.type, ...(await this.#execute(request)) } };
    } catch (error) {
      return { type: 'error', error: errorOf(error) };
    }
  }

  /** Forgets the texts, and rolls back what is open. */
  close(): Promise<void> {
    for (const id of this.#texts.keys()) this.#forget(id);
    return this.connection.close();
  }

  async runBatch({ steps }: Batch): Promise<BatchResult> {
    const results: BatchResult = { step_results: steps.map(() => null), step_errors: steps.map(() => null) };
    for (const [at, { condition: given, stmt }] of steps.entries()) {
      if (given !== undefined && !this.#holds(given, results)) continue;
      try {
        results.step_results[at] = resultOf(
          await this.connection.execute(this.#statementOf(stmt)),
          stmt.want_rows,
        );
      } catch (error) {
        results.step_errors[at] = errorOf(error);
      }
    }
    return results;
  }

  async #execute(request: HranaRequest): Promise<object> {
    switch (request.type) {
      case 'execute': {
        const { stmt } = request;
        return { result: resultOf(await this.connection.execute(this.#statementOf(stmt)), stmt.want_rows) };
      }
      case 'batch':
        return { result: await this.runBatch(request.batch) };
      case 'sequence':
        await this.connection.executeAll(this.#textOf(request));
        return {};
      case 'describe':
        return { result: await this.#describe(this.#textOf(request)) };
      case 'store_sql':
        this.#store(request.sql_id, request.sql);
        return {};
      case 'close_sql':
        this.#forget(request.sql_id);
        return {};
      case 'get_autocommit':
        return { is_autocommit: this.connection.isAutocommit };
      case 'close':
        await this.close();
        return {};
    }
  }

  #store(id: number, sql: string): void {
    const client = this.connection.client ?? '';
    this.#forget(id);
    if (!this.#stored.fits(client, sql.length + textOverhead))
      throw new SqliteError('SQLITE_ERROR', 'the streams of this client store too many texts: close some');
    this.#stored.add(client, sql.length + textOverhead);
    this.#texts.set(id, sql);
  }

  #forget(id: number): void {
    const sql = this.#texts.get(id);
    if (sql !== undefined) this.#stored.remove(this.connection.client ?? '', sql.length + textOverhead);
    this.#texts.delete(id);
  }

  async #describe(sql: string): Promise<object> {
    const names = new Set<string>();
    let plain = 0;
    for (const { kind, start, end } of sqlTokens(sql))
      if (kind === 'parameter')
        names.add(sql[start] === '?' && end === start + 1 ? `?${++plain}` : sql.slice(start, end));
    const statements = parseStatements(sql);
    return {
      params: [...names].map((name) => ({ name: name.startsWith('?') ? null : name })),
      cols: (await this.connection.columnsOf(sql)).map(({ name, type }) => ({ name, decltype: type })),
      is_explain: statements[0]?.verb === 'explain',
      is_readonly: statements.every(({ readOnly }) => readOnly),
    };
  }

  #holds(given: Condition, { step_results, step_errors }: BatchResult): boolean {
    const holds = (one: Condition): boolean => {
      switch (one.type) {
        case 'ok':
          return (step_results[one.step] ?? null) !== null;
        case 'error':
          return (step_errors[one.step] ?? null) !== null;
        case 'not':
          return !holds(one.cond);
        case 'and':
          return one.conds.every(holds);
        case 'or':
          return one.conds.some(holds);
        case 'is_autocommit':
          return this.connection.isAutocommit;
      }
    };
    return holds(given);
  }

  #textOf({ sql, sql_id: id }: Text): string {
    const found = sql ?? (id === undefined ? undefined : this.#texts.get(id));
    if (found === undefined) throw new SqliteError('SQLITE_ERROR', 'the request has no text of SQL');
    return found;
  }

  #statementOf({ args, named_args: named = [], ...rest }: z.output<typeof statement>): Statement {
    return numbered(this.#textOf(rest), {
      args: args?.map(valueOf),
      named: Object.fromEntries(named.map((one) => [one.name, valueOf(one.value)])),
    });
  }
}

/** `constraint` is no part of the protocol. Clients leave out what they do not know. */
export function errorOf(
  error: unknown,
): Pick<SqliteError, 'code' | 'constraint'> & { readonly message: string } {
  const { reason, code, constraint } = SqliteError.from(error);
  return { message: reason, code, constraint };
}

function valueOf(given: HranaValue): SqlValue {
  switch (given.type) {
    case 'null':
      return null;
    case 'integer':
      return BigInt(given.value);
    case 'blob':
      return new Uint8Array(Buffer.from(given.base64, 'base64'));
    case 'float':
    case 'text':
      return given.value;
  }
}

function resultOf({ columns, types, rows, rowsAffected, lastInsertRowid }: SqlAnswer, wantRows = true) {
  const isReal = types.map((type) => /REAL|FLOA|DOUB/i.test(type ?? ''));
  return {
    cols: columns.map((name, at) => ({ name, decltype: types[at] ?? null })),
    rows: wantRows ? rows.map((row) => row.map((one, at) => hranaValue(one, isReal[at] === true))) : [],
    affected_row_count: rowsAffected,
    last_insert_rowid: lastInsertRowid === null ? null : String(lastInsertRowid),
    replication_index: null,
  };
}

/** @param isReal whether the column holds fractions only, also where one has no digits after the point. */
function hranaValue(given: SqlValue, isReal: boolean): HranaValue {
  if (given === null) return { type: 'null' };
  if (given instanceof Uint8Array) return { type: 'blob', base64: Buffer.from(given).toString('base64') };
  if (typeof given === 'string') return { type: 'text', value: given };
  // JSON has no infinite numbers.
  if (typeof given === 'number' && !Number.isFinite(given)) return { type: 'text', value: String(given) };
  if (typeof given === 'number' && (isReal || !Number.isSafeInteger(given)))
    return { type: 'float', value: given };
  return { type: 'integer', value: String(BigInt(given)) };
}
