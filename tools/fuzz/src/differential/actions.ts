/** What a connection does next in a script of the differential fuzzer. */
import type { Prng } from '@cluster/core';
import type { SqlValue, Statement } from '@cluster/manager';
import { Statements } from '../targets/sql-statements.ts';

export interface Step extends Statement {
  /** `write` needs the write lock, `query` a snapshot, and `control` neither. */
  readonly kind: 'query' | 'write' | 'control';
}

/** A `batch` is one transaction. A `sequence` is one SQL string, which stops at its first error. */
export interface Action {
  readonly kind: 'statement' | 'batch' | 'sequence';
  readonly steps: readonly Step[];
}

/** The state of a connection, as far as it limits what the connection may do. */
export interface Situation {
  readonly isTransaction: boolean;
  /** False for `libsqlClient()`: see `connectionPerCall` and `integralNumber` of `differences.ts`. */
  readonly isStream: boolean;
  /** The functions that return what they return in SQLite: see `counters` of `differences.ts`. */
  readonly counters: readonly string[];
}

const values: readonly SqlValue[] = [
  null,
  0n,
  1n,
  3n,
  -7n,
  2n ** 40n,
  2n ** 62n,
  -(2n ** 63n),
  0.5,
  -1e100,
  1e-300,
  '',
  'x',
  '3',
  'ä;\'"😀',
  `\uFEFF${'b'.repeat(70)}`,
  Uint8Array.of(0, 255),
  Uint8Array.of(65),
  new Uint8Array(0),
];
const valuesOfStreams = [...values, 2, 100];
const comments = ['', '', '', '/* c; */ ', '-- c\n'];
const malformed = ['COMMIT now', 'SELEC 1', '(SELECT 1)', "'open"];
const savepoints = ['a', 'a', 'A', '"b c"'];

export const control = (sql: string): Step => ({ kind: 'control', sql, params: [] });
export const write = (sql: string): Step => ({ kind: 'write', sql, params: [] });
export const query = (sql: string): Step => ({ kind: 'query', sql, params: [] });

export class Actions {
  readonly #prng: Prng;
  readonly #situation: Situation;
  readonly #statements: Statements;

  constructor(prng: Prng, situation: Situation) {
    this.#prng = prng;
    this.#situation = situation;
    const choices = situation.isStream ? valuesOfStreams : values;
    this.#statements = new Statements(prng, () => prng.pick(choices) ?? null, true);
  }

  next(): Action {
    const { isTransaction } = this.#situation;
    const pick = this.#prng.below(100);
    if (pick < 5) return { kind: 'sequence', steps: this.#sequence() };
    if (pick < 6 && !isTransaction) return { kind: 'batch', steps: this.#withTemporary() };
    if (pick < 12 && !isTransaction) return { kind: 'batch', steps: this.#some(() => this.#inBatch()) };
    const step = pick < 38 ? this.#control() : pick < 58 ? this.#query() : this.#data();
    return { kind: 'statement', steps: [{ ...step, sql: this.#of(comments) + step.sql }] };
  }

  /** A statement that creates the table, unless it exists. */
  table(name: string): Step {
    return write(this.#statements.table(name));
  }

  #of<T>(choices: readonly T[]): T {
    return this.#prng.pick(choices) as T;
  }

  #some(make: () => Step): Step[] {
    return Array.from({ length: this.#prng.between(1, 4) }, make);
  }

  #control(): Step {
    const { isTransaction, isStream } = this.#situation;
    if (this.#prng.chance(0.1))
      return control(
        this.#of(['COMMIT', 'ROLLBACK', 'RELEASE a', 'BEGIN', 'PRAGMA foreign_keys', this.#of(malformed)]),
      );
    if (isStream && this.#prng.chance(0.12))
      return control(
        `PRAGMA ${this.#of(['foreign_keys', 'foreign_keys', 'legacy_alter_table'])} = ${this.#of(['OFF', 'OFF', '1'])}`,
      );
    if (isTransaction)
      return this.#prng.chance(0.7)
        ? this.#savepoint()
        : control(this.#of(['COMMIT', 'END TRANSACTION', 'ROLLBACK', 'PRAGMA defer_foreign_keys = ON']));
    if (this.#prng.chance(0.3)) return write(this.#of(['BEGIN IMMEDIATE', 'begin exclusive transaction']));
    return control(this.#of(['BEGIN', 'BEGIN DEFERRED', ...(isStream ? ['SAVEPOINT a'] : [])]));
  }

  #savepoint(): Step {
    return control(
      `${this.#of(['SAVEPOINT', 'SAVEPOINT', 'RELEASE', 'ROLLBACK TO'])} ${this.#of(savepoints)}`,
    );
  }

  #inBatch(): Step {
    return this.#prng.chance(0.1) ? this.#savepoint() : this.#data();
  }

  /** See `temporary` of `differences.ts`. The temporary table may shadow another. */
  #withTemporary(): Step[] {
    const name = this.#of(['scratch', 't0', 't1']);
    return [
      write(
        `CREATE TEMP TABLE ${name} ${this.#of(['AS SELECT * FROM t2', '(a INTEGER PRIMARY KEY, b UNIQUE, c)'])}`,
      ),
      ...this.#some(() => this.#data()).filter(({ sql }) => !/^(?:CREATE|ALTER|DROP|ANALYZE)/.test(sql)),
      query(`SELECT * FROM ${name}`),
      write(`DROP TABLE temp.${name}`),
    ];
  }

  #sequence(): Step[] {
    const withoutParameters = (): Step => {
      const step = this.#data();
      return step.params.length === 0 ? step : withoutParameters();
    };
    const steps = this.#some(withoutParameters);
    if (this.#situation.isTransaction)
      return [control('SAVEPOINT s'), ...steps, control(this.#of(['RELEASE s', 'ROLLBACK TO s']))];
    return this.#prng.chance(0.5) ? steps : [control('BEGIN'), ...steps, control('COMMIT')];
  }

  #query(): Step {
    const table = `t${this.#prng.below(4)}`;
    if (this.#prng.chance(0.5)) return query(`SELECT * FROM ${table}`);
    if (this.#prng.chance(0.4)) return { kind: 'query', ...(this.#statements.select() as Statement) };
    return query(
      this.#of([
        `SELECT ${[...this.#situation.counters, '1'].join(', ')}`,
        `SELECT ${[...this.#situation.counters, 'count(*)'].join(', ')} FROM ${table}`,
        `SELECT * FROM vn${this.#prng.below(4)}`,
        "SELECT type, name, sql FROM sqlite_schema WHERE name NOT GLOB 'sqlite_stat*' ORDER BY name",
        `PRAGMA ${this.#of(['table_info', 'table_xinfo', 'index_list', 'foreign_key_list', 'foreign_key_check'])}(${table})`,
        `PRAGMA ${this.#of(['user_version', 'application_id'])}`,
      ]),
    );
  }

  #data(): Step {
    if (this.#prng.chance(0.08)) return write(this.#rare());
    const statement = this.#statements.next() as Statement;
    return { kind: statement.sql.startsWith('SELECT') ? 'query' : 'write', ...statement };
  }

  #rare(): string {
    const table = `t${this.#prng.below(4)}`;
    return this.#of([
      `PRAGMA ${this.#of(['user_version', 'application_id'])} = ${this.#of(['5', '-1', "'7'", '0x10', '+3', '4294967297'])}`,
      `REPLACE INTO ${table} (a, b) VALUES (${this.#prng.below(5)}, 9e999)`,
      `INSERT INTO ${table} DEFAULT VALUES`,
      `INSERT INTO ${table} VALUES (1, 2, 3) ON CONFLICT DO NOTHING`,
      `CREATE TABLE IF NOT EXISTS extra AS SELECT * FROM ${table}`,
      `CREATE TABLE IF NOT EXISTS extra (a INT, b TEXT NOT NULL, c ANY) STRICT`,
      `INSERT INTO extra (a, b) SELECT a, b FROM ${table} LIMIT 2`,
      `ALTER TABLE extra ADD COLUMN d ${this.#of(['TEXT', 'INT NOT NULL DEFAULT 1', 'INT CHECK (d > a) DEFAULT 1', 'INT REFERENCES t0'])}`,
      `ALTER TABLE extra DROP COLUMN ${this.#of(['c', 'd'])}`,
      'DROP TABLE IF EXISTS extra',
      `ALTER TABLE extra RENAME TO ${this.#of([table, 'renamed'])}`,
      'DROP TABLE IF EXISTS renamed',
    ]);
  }
}
