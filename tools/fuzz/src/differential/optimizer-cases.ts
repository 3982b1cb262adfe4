/**
 * Generates statements that give the query optimizer choices: subqueries, `EXISTS`, `IN`, `OR`, joins, `LIMIT` and `OFFSET`, in reads and
 * writes.
 *
 * Each has exactly one right result, whatever its plan and SQLite version: every `LIMIT` follows a total order, and there are no floats.
 * Values come from a small range, so that a subquery often has several matches.
 */
import type { Prng } from '@cluster/core';

export interface OptimizerCase {
  /** Creates and fills the tables. */
  readonly tables: readonly string[];
  /** Indexes and statistics, which must not change any result. */
  readonly tuning: readonly string[];
  /** After each write comes a query of its whole table. */
  readonly statements: readonly string[];
}

const tables = ['t0', 't1', 't2'];
export const dropTables: string = tables.map((name) => `DROP TABLE ${name}`).join(';');
const statementsPerCase = 20;
const depthMax = 2;

export class OptimizerCases {
  readonly #prng: Prng;
  #aliases = 0;

  constructor(prng: Prng) {
    this.#prng = prng;
  }

  next(): OptimizerCase {
    const indexes = tables.flatMap((table) =>
      ['a', 'b', 'c', 'a, b', 'b DESC, c', 'a + b']
        .filter(() => this.#prng.chance(0.4))
        .map(
          (key, at) =>
            `CREATE INDEX ${table}_${at} ON ${table} (${key})${this.#maybe(0.1, ' WHERE a IS NOT NULL')}`,
        ),
    );
    return {
      tables: tables.flatMap((table) => this.#table(table)),
      tuning: this.#prng.chance(0.3) ? [...indexes, 'ANALYZE'] : indexes,
      statements: Array.from({ length: statementsPerCase }, (_, at) =>
        this.#prng.chance(0.35) ? this.#write(at) : [this.#read()],
      ).flat(),
    };
  }

  #table(name: string): readonly string[] {
    const rows = Array.from(
      { length: this.#prng.between(1, 12) },
      (_, id) => `(${id}, ${this.#integer()}, ${this.#integer()}, ${this.#text()})`,
    );
    return [
      `CREATE TABLE ${name} (id INTEGER PRIMARY KEY, a INTEGER, b INTEGER, c TEXT)${this.#maybe(0.2, ' WITHOUT ROWID')}`,
      `INSERT INTO ${name} VALUES ${rows.join(', ')}`,
    ];
  }

  #read(): string {
    const [x, y] = [this.#alias(), this.#alias()];
    const from = this.#from(x, [], depthMax);
    switch (this.#prng.below(7)) {
      case 0: {
        const key = this.#column([x]);
        return `SELECT ${key}, count(*), sum(${x}.b) ${from} GROUP BY 1 ORDER BY ${key}${this.#limit()}`;
      }
      case 1:
        return `SELECT DISTINCT ${this.#column([x])} ${from} ORDER BY 1${this.#limit()}`;
      case 2: {
        const operator = this.#pick(['UNION', 'UNION ALL', 'EXCEPT', 'INTERSECT']);
        return `SELECT ${x}.a ${from} ${operator} SELECT ${y}.b ${this.#from(y, [], 1)} ORDER BY 1${this.#limit()}`;
      }
      case 3: {
        const join = `${this.#pick(['JOIN', 'LEFT JOIN'])} ${this.#source(1)} ${y} ON ${this.#link(y, [x])}`;
        return `SELECT ${x}.id, ${y}.id FROM ${this.#source(1)} ${x} ${join} WHERE ${this.#condition([x, y], depthMax)} ORDER BY 1, 2${this.#limit()}`;
      }
      case 4:
        return `SELECT ${x}.id, ${this.#scalar([x], 1)} ${from} ${this.#page(x)}`;
      default:
        return `SELECT ${x}.* ${from} ${this.#page(x)}`;
    }
  }

  #write(at: number): readonly string[] {
    const [table, x] = [this.#pick(tables), this.#alias()];
    const page = `${this.#from(x, [], depthMax)} ${this.#page(x)}`;
    const condition = this.#condition([table], depthMax);
    // A correlated subquery on the table that is being changed may see some of the changes, depending on the plan.
    const isDirect = this.#prng.chance(0.7) && !condition.includes(`FROM ${table} `);
    const where = isDirect ? condition : `id IN (SELECT ${x}.id ${page})`;
    const write = this.#pick([
      `DELETE FROM ${table} WHERE ${where}`,
      `UPDATE ${table} SET a = b, b = ${this.#integer()} WHERE ${where}`,
      `INSERT INTO ${table} SELECT ${x}.id + ${16 * 2 ** at}, ${x}.b, ${x}.a, ${x}.c ${page}`,
    ]);
    return [write, `SELECT * FROM ${table} ORDER BY id`];
  }

  /** `FROM … WHERE …`, usually correlated with the outer queries. */
  #from(alias: string, outer: readonly string[], depth: number): string {
    const terms = outer.length > 0 && this.#prng.chance(0.8) ? [this.#link(alias, outer)] : [];
    while (terms.length === 0 || (terms.length < 3 && this.#prng.chance(0.3)))
      terms.push(this.#condition([alias], depth));
    return `FROM ${this.#source(depth)} ${alias} WHERE ${terms.join(' AND ')}`;
  }

  #source(depth: number): string {
    if (depth === 0 || this.#prng.chance(0.85)) return this.#pick(tables);
    const x = this.#alias();
    return `(SELECT ${x}.* ${this.#from(x, [], depth - 1)} ${this.#page(x)})`;
  }

  #link(alias: string, outer: readonly string[]): string {
    const equality = (): string => `${this.#column([alias])} = ${this.#column(outer)}`;
    return this.#prng.chance(0.3) ? `(${equality()} OR ${equality()})` : equality();
  }

  #condition(scope: readonly string[], depth: number): string {
    if (depth === 0) return this.#comparison(scope);
    const [x, not] = [this.#alias(), this.#maybe(0.25, 'NOT ')];
    const from = (): string => this.#from(x, this.#prng.chance(0.5) ? scope : [], depth - 1);
    switch (this.#prng.below(9)) {
      case 0:
        return this.#comparison(scope);
      case 1:
      case 2:
        return `${not}(${this.#condition(scope, depth - 1)} OR ${this.#condition(scope, depth - 1)})`;
      case 3:
        return `${this.#column(scope)} ${not}IN (SELECT ${this.#column([x])} ${from()} ${this.#page(x)})`;
      case 4:
        return `(${this.#column(scope)}, ${this.#column(scope)}) ${not}IN (SELECT ${x}.b, ${x}.a ${from()})`;
      case 5:
        return `${this.#column(scope)} ${this.#operator()} ${this.#scalar(scope, depth - 1)}`;
      default:
        return `${not}EXISTS (SELECT 1 ${this.#from(x, scope, depth - 1)}${this.#maybe(0.2, this.#limit())})`;
    }
  }

  #scalar(scope: readonly string[], depth: number): string {
    const x = this.#alias();
    const [column, from] = [this.#column([x]), this.#from(x, scope, depth)];
    return this.#prng.chance(0.5)
      ? `(SELECT ${this.#pick(['count', 'min', 'max', 'sum'])}(${column}) ${from})`
      : `(SELECT ${column} ${from} ${this.#page(x)})`;
  }

  #comparison(scope: readonly string[]): string {
    const [x, column] = [this.#pick(scope), this.#column(scope)];
    return this.#pick([
      `${column} ${this.#operator()} ${this.#integer()}`,
      `${column} ${this.#operator()} ${this.#column(scope)}`,
      `${column} IN (${this.#integer()}, ${this.#integer()}, ${this.#integer()})`,
      `${column} BETWEEN ${this.#integer()} AND 5`,
      `${x}.a + ${x}.b ${this.#operator()} ${this.#integer()}`,
      `${x}.c ${this.#operator()} ${this.#text()}`,
    ]);
  }

  #page(alias: string): string {
    const first = this.#maybe(0.3, `${this.#column([alias])}, `);
    return `ORDER BY ${first}${alias}.id${this.#maybe(0.5, ' DESC')}${this.#limit()}`;
  }

  #limit(): string {
    const offset = this.#maybe(0.6, ` OFFSET ${this.#prng.below(4)}`);
    return this.#maybe(0.7, ` LIMIT ${this.#pick(['-1', '-1', '0', '1', '2', '3', '5', '8'])}${offset}`);
  }

  #alias(): string {
    return `x${this.#aliases++}`;
  }

  #column(scope: readonly string[]): string {
    return `${this.#pick(scope)}.${this.#pick(['id', 'a', 'b'])}`;
  }

  #operator(): string {
    return this.#pick(['=', '<>', '<', '>=', 'IS', 'IS NOT']);
  }

  #integer(): string {
    return this.#prng.chance(0.1) ? 'NULL' : String(this.#prng.below(5));
  }

  #text(): string {
    return this.#pick(["'a'", "'b'", "'B'", "''", 'NULL']);
  }

  #maybe(probability: number, sql: string): string {
    return this.#prng.chance(probability) ? sql : '';
  }

  #pick(choices: readonly string[]): string {
    return this.#prng.pick(choices) as string;
  }
}
