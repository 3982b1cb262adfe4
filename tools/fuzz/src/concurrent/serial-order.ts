/**
 * Checks a history for strict serializability: it searches for one order of the transactions that respects real time, and in which plain
 * SQLite returns what the clients saw. The search is that of Wing and Gong (1993), with Lowe's memory of visited states (2017).
 */
import { DatabaseFile } from '@cluster/sql/internal';
import { schema, tables } from './workload.ts';

export interface Observed {
  readonly sql: string;
  /** See {@link resultText}. Null: the client got no result, so any is accepted. */
  result: string | null;
}

/** A transaction, or a statement in autocommit mode. What it leaves open is rolled back. */
export interface Operation {
  readonly client: string;
  /** Positions in the order of all calls and returns. */
  readonly began: number;
  /** Infinity: the outcome is unknown, so it may happen at any later time, or never. */
  ended: number;
  steps: Observed[];
  /** Whether it ends at the first error, as a batch does. */
  readonly stopsAtError: boolean;
}

/** `inconclusive`: the search has exceeded its budget. */
export type Verdict =
  | { readonly kind: 'serializable' | 'inconclusive' }
  | { readonly kind: 'violation'; readonly report: string };

const statesMax = 20_000;
const contextOperations = 8;

export const resultText = (rows: readonly ArrayLike<unknown>[], changes: number): string =>
  `${changes} changed: ${rows.map((row) => `(${Array.from(row, String).join()})`).join(' ')}`;
export const errorText = (message: string): string => `error: ${message}`;

/** Runs operations on plain SQLite. A state is the SQL that recreates the data. */
class Reference {
  readonly #file = new DatabaseFile(':memory:');
  readonly #prepared = new Map<string, ReturnType<DatabaseFile['prepare']>>();
  #state = '';

  constructor() {
    this.#file.exec(schema);
  }

  /** @returns the next state, or the first step with another result. */
  run(
    state: string,
    { steps, stopsAtError }: Operation,
  ): { readonly state: string } | { readonly mismatch: string } {
    const file = this.#file;
    if (state !== this.#state)
      file.exec(`BEGIN; ${tables.map((table) => `DELETE FROM ${table};`).join('')} ${state} COMMIT`);
    let mismatch: string | null = null;
    for (const { sql, result } of steps) {
      const found = this.#resultOf(sql);
      if (result !== null && found !== result) mismatch = `${sql} returns ${found}`;
      if (mismatch !== null || (stopsAtError && found.startsWith(errorText('')))) break;
    }
    if (file.isTransaction) file.exec('ROLLBACK');
    this.#state = tables
      .flatMap((table) =>
        this.#rows(`SELECT * FROM ${table} ORDER BY 1`).map(
          (row) =>
            `INSERT INTO ${table} VALUES (${row.map((value) => (typeof value === 'string' ? `'${value}'` : String(value))).join()});`,
        ),
      )
      .join('');
    return mismatch === null ? { state: this.#state } : { mismatch };
  }

  close(): void {
    this.#file.close();
  }

  #resultOf(sql: string): string {
    try {
      const rows = this.#rows(sql);
      const isDml = /^(?:INSERT|UPDATE|DELETE)/.test(sql);
      return resultText(rows, isDml ? Number(this.#rows('SELECT changes()')[0]?.[0]) : 0);
    } catch (error) {
      return errorText((error as Error).message);
    }
  }

  #rows(sql: string): readonly (readonly unknown[])[] {
    let statement = this.#prepared.get(sql);
    if (statement === undefined) this.#prepared.set(sql, (statement = this.#file.prepare(sql)));
    return statement.all();
  }
}

/** Whether it changes nothing in any state in which its results hold. Then the first such position is as good as any. */
function hasNoEffect({ steps, ended }: Operation): boolean {
  const [first, last] = [steps[0]?.sql ?? '', steps.at(-1)?.sql ?? ''];
  if (ended === Infinity) return false;
  if (first.startsWith('BEGIN') && last !== 'COMMIT') return true;
  return steps.every(
    ({ sql, result }) =>
      result !== null &&
      (result.startsWith('0 ') || (result.startsWith(errorText('')) && !sql.includes('OR FAIL'))),
  );
}

/** Every operation before `next` is ordered, except those that are `waiting`. */
interface Position {
  readonly state: string;
  readonly next: number;
  readonly waiting: readonly number[];
}

export function checkSerialOrder(history: readonly Operation[]): Verdict {
  const operations = history.filter(({ steps }) => steps.length > 0).toSorted((a, b) => a.began - b.began);
  const at = (index: number): Operation => operations[index] as Operation;
  /** Adds the operations that began before any waiting one ended. */
  const advanced = (state: string, from: number, left: readonly number[]): Position => {
    const waiting = [...left];
    let [next, limit] = [from, Math.min(...left.map((index) => at(index).ended))];
    for (; next < operations.length && at(next).began < limit; next++) {
      waiting.push(next);
      limit = Math.min(limit, at(next).ended);
    }
    return { state, next, waiting };
  };
  const reference = new Reference();
  const visited = new Set<string>();
  const stack = [advanced('', 0, [])];
  let furthest = stack[0] as Position;
  try {
    for (let position = stack.pop(); position !== undefined; position = stack.pop()) {
      const { state, next, waiting } = position;
      if (waiting.every((index) => at(index).ended === Infinity)) return { kind: 'serializable' };
      const key = `${next} ${waiting.join()} ${state}`;
      if (visited.has(key)) continue;
      if (visited.add(key).size > statesMax) return { kind: 'inconclusive' };
      if (next - waiting.length > furthest.next - furthest.waiting.length) furthest = position;
      const successors: Position[] = [];
      // The operation that ended first is the most likely to come first.
      for (const index of waiting.toSorted((a, b) => Math.sign(at(a).ended - at(b).ended) || a - b)) {
        const outcome = reference.run(state, at(index));
        if ('mismatch' in outcome || (at(index).ended === Infinity && outcome.state === state)) continue;
        const isForced = hasNoEffect(at(index));
        if (isForced) successors.length = 0;
        successors.unshift(
          advanced(
            outcome.state,
            next,
            waiting.filter((other) => other !== index),
          ),
        );
        if (isForced) break;
      }
      stack.push(...successors);
    }
    return { kind: 'violation', report: reportOf(operations, furthest, reference) };
  } finally {
    reference.close();
  }
}

/** The operations around the end of the longest order, and why the waiting ones do not fit there. */
function reportOf(
  operations: readonly Operation[],
  { state, next, waiting }: Position,
  reference: Reference,
): string {
  const lines = operations.slice(0, next + contextOperations).flatMap((operation, index) => {
    const { client, began, ended, steps } = operation;
    if (index < next - waiting.length - contextOperations && !waiting.includes(index)) return [];
    const seen = steps.map(({ sql, result }) => `    ${sql} → ${result ?? 'unknown'}`);
    const outcome = waiting.includes(index) ? reference.run(state, operation) : null;
    const status =
      outcome === null
        ? index < next
          ? 'ordered'
          : 'later'
        : 'mismatch' in outcome
          ? `in SQLite, ${outcome.mismatch}`
          : 'could follow';
    return [`  ${client} [${began}, ${ended}]: ${status}`, ...seen];
  });
  return [`the longest order ends with: ${state}`, ...lines].join('\n');
}
