/** Random SQL statements over a few tables: most are valid, many fail, some end their transaction. */
import type { Prng } from '@cluster/core';

const tables = ['t0', 't1', 't2', 't3'] as const;
const columns = ['a', 'b', 'c'] as const;
const conflicts = ['', '', '', ' OR ROLLBACK', ' OR ABORT', ' OR FAIL', ' OR IGNORE', ' OR REPLACE'] as const;
const notPortable = /random|CURRENT_|'now'|subsec|6e6f77|9223372036854775807|; /;

interface Generated {
  readonly sql: string;
  readonly params: unknown[];
}

export class Statements {
  readonly #prng: Prng;
  readonly #value: () => unknown;
  /** The values of the parameters that were made, by number. Not all of them are in the text. */
  #values: unknown[] = [];
  #mayHaveValues = true;
  readonly #isPortable: boolean;

  /** @param isPortable single statements only, which have the same result in plain SQLite: no clock, no `random()` and no maximum rowid. */
  constructor(prng: Prng, value: () => unknown, isPortable = false) {
    this.#isPortable = isPortable;
    this.#prng = prng;
    this.#value = value;
  }

  next(): Generated {
    return this.#numbered(() => this.#any());
  }

  /** A query whose result does not depend on its plan. */
  select(): Generated {
    return this.#numbered(() => {
      const [table, column, value] = [this.#of(tables), this.#of(columns), this.#expression(2)];
      return this.#of([
        `SELECT ${this.#expression(2, [])}, ${this.#expression(0, [])} AS "a b"`,
        `SELECT ${value}, typeof(${column}) FROM ${table} NOT INDEXED${this.#where()}`,
        `SELECT quote(${column}) AS q, count(*), rank() OVER (ORDER BY count(*)) FROM ${table} GROUP BY q ORDER BY q`,
        `SELECT count(*), count(y.a) FROM ${table} AS x LEFT JOIN ${this.#of(tables)} AS y ON x.${column} = y.a`,
        `WITH RECURSIVE n (i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n LIMIT 3) SELECT i, (SELECT count(*) FROM ${table} WHERE a = i) FROM n`,
      ]);
    });
  }

  #numbered(make: () => string): Generated {
    this.#values = [];
    const params: unknown[] = [];
    const sql = make().replaceAll(/\?(\d+)/g, (_, made) => `?${params.push(this.#values[Number(made) - 1])}`);
    return { sql, params };
  }

  #any(): string {
    const pick = this.#prng.below(100);
    if (pick < 35) return this.#insert();
    if (pick < 55) return this.#update();
    if (pick < 67) return this.#delete();
    if (pick < 86) return this.#schema();
    if (pick < 92) return this.#query();
    if (pick < 95) return this.#fullText();
    return this.#isPortable ? this.#any() : `${this.#any()}; ${this.#any()}`;
  }

  #of<T>(choices: readonly T[]): T {
    const allowed = this.#isPortable
      ? choices.filter((choice) => !notPortable.test(String(choice)))
      : choices;
    return allowed[this.#prng.below(allowed.length)] as T;
  }

  /** In an order that follows from how SQLite executes it. */
  #query(): string {
    const [left, right] = [this.#of(tables), this.#of(tables)];
    const query = `SELECT x.a, y.b FROM ${left} AS x, ${right} AS y WHERE x.${this.#of(columns)} = y.${this.#of(columns)}`;
    return this.#of([
      `SELECT * FROM ${left}`,
      `INSERT INTO ${this.#of(tables)} (a, b) ${query} LIMIT 4 RETURNING *`,
      `${query} LIMIT 9; SELECT ${this.#expression(2)}`,
    ]);
  }

  #fullText(): string {
    return this.#of([
      'CREATE VIRTUAL TABLE IF NOT EXISTS words USING fts5(a, b)',
      `INSERT INTO words SELECT a, b FROM ${this.#of(tables)} LIMIT 5`,
      "INSERT INTO words VALUES ('x y', random())",
      `UPDATE words SET a = ${this.#expression(1)} WHERE rowid = ${this.#prng.below(9)}`,
      `DELETE FROM words WHERE words MATCH '${this.#of(['x', 'y', '1'])}'`,
      "SELECT rowid, * FROM words WHERE words MATCH 'x'",
      'DROP TABLE words',
    ]);
  }

  #insert(): string {
    const table = this.#of(tables);
    const returning = this.#of(['', '', ' RETURNING *', ` RETURNING ${this.#expression(1)}, rowid`]);
    const verb = `INSERT${this.#of(conflicts)} INTO ${table}`;
    switch (this.#prng.below(5)) {
      case 0:
        return `${verb} SELECT a, ${this.#expression(1)}, c FROM ${this.#of(tables)} LIMIT ${this.#prng.below(5)}${returning}`;
      case 1:
        return `${verb} (${this.#of(columns)}) VALUES (${this.#expression(2, [])})${returning}`;
      case 2:
        return `INSERT INTO ${table} VALUES (${this.#row()}) ON CONFLICT DO UPDATE SET b = ${this.#expression(1)}${returning}`;
      case 3:
        return `WITH x AS (SELECT ${this.#row()}) ${verb} SELECT * FROM x`;
      default:
        return `${verb} VALUES (${this.#row()}), (${this.#row()})${returning}`;
    }
  }

  #update(): string {
    const table = this.#of(tables);
    const from = this.#prng.chance(0.2)
      ? ` FROM (SELECT a AS x, count(*) AS n FROM ${this.#of(tables)} GROUP BY a) WHERE x = ${table}.b`
      : this.#where();
    return `UPDATE${this.#of(conflicts)} ${table} SET ${this.#of(columns)} = ${this.#expression(2)}${from}`;
  }

  #delete(): string {
    return `DELETE FROM ${this.#of(tables)}${this.#where()}${this.#prng.chance(0.5) ? ' RETURNING a' : ''}`;
  }

  /** The schema cannot have parameters. */
  #schema(): string {
    this.#mayHaveValues = false;
    try {
      return this.#change();
    } finally {
      this.#mayHaveValues = true;
    }
  }

  #change(): string {
    const [table, column, name] = [this.#of(tables), this.#of(columns), `n${this.#prng.below(4)}`];
    switch (this.#prng.below(10)) {
      case 0:
      case 1:
        return this.table(table);
      case 2:
        return this.#prng.chance(0.3) ? `DROP TABLE IF EXISTS ${table}` : this.table(table);
      case 3:
        return `CREATE ${this.#of(['', 'UNIQUE '])}INDEX i${name} ON ${table} (${this.#of([column, `lower(${column})`, `date(${column})`])})`;
      case 4:
        return `DROP INDEX IF EXISTS i${name}`;
      case 5:
        return `CREATE TRIGGER r${name} ${this.#of(['BEFORE', 'AFTER'])} ${this.#of(['INSERT', 'UPDATE', 'DELETE'])} ON ${table}
          WHEN ${this.#expression(1)} BEGIN ${this.#of([this.#update(), this.#delete(), `SELECT RAISE(${this.#of(['ROLLBACK', 'ABORT', 'FAIL'])}, 'no')`])}; END`;
      case 6:
        return `DROP TRIGGER IF EXISTS r${name}`;
      case 7:
        return `ALTER TABLE ${table} RENAME COLUMN ${column} TO ${this.#of(columns)}`;
      case 8:
        return this.#of(['ANALYZE', 'REINDEX', `DROP VIEW IF EXISTS v${name}`]);
      default:
        return `CREATE VIEW v${name} AS SELECT ${this.#expression(1)} AS a FROM ${table}`;
    }
  }

  /** A statement that creates the table, unless it exists. */
  table(name: string): string {
    const now = this.#of(['CURRENT_TIMESTAMP', "(datetime('now', '+1 day'))", '(random())', '5']);
    return this.#of([
      `CREATE TABLE IF NOT EXISTS ${name} (a INTEGER PRIMARY KEY, b DEFAULT ${now}, c TEXT)`,
      `CREATE TABLE IF NOT EXISTS ${name} (a UNIQUE ON CONFLICT ${this.#of(['ROLLBACK', 'REPLACE', 'IGNORE'])}, b, c DEFAULT ${now})`,
      `CREATE TABLE IF NOT EXISTS ${name} (a INTEGER, b TEXT, c REAL DEFAULT ${now}, PRIMARY KEY (a, b)) WITHOUT ROWID`,
      `CREATE TABLE IF NOT EXISTS ${name} (a, b CHECK (b <> 3), c AS (a || '-' || b) STORED)`,
      `CREATE TABLE IF NOT EXISTS ${name} (a INTEGER PRIMARY KEY AUTOINCREMENT, b REFERENCES ${this.#of(tables)} ON DELETE CASCADE, c)`,
      ...(this.#isPortable
        ? [
            `CREATE TABLE IF NOT EXISTS ${name} (a PRIMARY KEY, b REFERENCES ${this.#of(tables)} DEFERRABLE INITIALLY DEFERRED, c)`,
          ]
        : []),
    ]);
  }

  #where(): string {
    return this.#prng.chance(0.8)
      ? ` WHERE ${this.#of(columns)} ${this.#of(['=', '<', '>', 'IS NOT', 'LIKE'])} ${this.#expression(1)}`
      : '';
  }

  #row(): string {
    return columns.map(() => this.#expression(1, [])).join(', ');
  }

  /** @param names of columns that it may use */
  #expression(depth: number, names: readonly string[] = columns): string {
    if (this.#mayHaveValues && this.#prng.chance(0.25)) return `?${this.#values.push(this.#value())}`;
    const leaf = (): string =>
      this.#of([
        ...names,
        'NULL',
        String(this.#prng.below(6)),
        this.#prng.chance(0.9) ? '7' : `${2n ** 63n - 1n}`,
        `${this.#prng.below(100) / 8}`,
        `'${this.#of(['x', 'Y', '2020-02-30', '{"a":[1,2]}'])}'`,
        'random()',
        'CURRENT_TIMESTAMP',
        "julianday('now')",
        "unixepoch('subsec')",
        "julianday(x'6e6f77')",
        'hex(randomblob(3))',
      ]);
    if (depth === 0 || this.#prng.chance(0.4)) return leaf();
    const [x, y] = [this.#expression(depth - 1, names), this.#expression(depth - 1, names)];
    return this.#of([
      `(${x} + ${y})`,
      `(${x} / ${y})`,
      `(${x} || ${y})`,
      `abs(${x})`,
      `round(${x}, 2)`,
      `coalesce(${x}, ${y})`,
      `upper(${x})`,
      `substr(${x}, 2)`,
      `strftime('%Y-%j', ${x})`,
      // The other statements also run on a replica with SQLite 3.53.0, which rounds a REAL in JSON to 15 digits.
      this.#isPortable ? `json_array(${x}, ${y})` : `json_array(${x} || '', ${y} || '')`,
      `quote(${x})`,
      `printf('%.3f', ${x})`,
      `(SELECT ${this.#of(['sum', 'max', 'count', 'group_concat', 'avg'])}(${this.#of(columns)}) FROM ${this.#of(tables)})`,
      `CASE WHEN ${x} THEN ${y} ELSE 1 END`,
      `iif(${x} > ${y}, 1, 'z')`,
    ]);
  }
}
