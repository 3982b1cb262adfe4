/**
 * Statements on a few rows, so that concurrent transactions conflict. Each written value is unique, so a result shows which write it has
 * seen.
 */
import type { Prng } from '@cluster/core';

export const schema = `
  CREATE TABLE items (k INTEGER PRIMARY KEY, v INTEGER NOT NULL CHECK (v >= 0), tag TEXT UNIQUE);
  CREATE TABLE links (id INTEGER PRIMARY KEY, k INTEGER REFERENCES items DEFERRABLE INITIALLY DEFERRED)`;
/** Parents come first. */
export const tables = ['items', 'links'];

const keys = 5;

export class Workload {
  readonly #prng: Prng;
  #values = 0;

  constructor(prng: Prng) {
    this.#prng = prng;
  }

  query(): string {
    return this.#pick([
      'SELECT * FROM items ORDER BY k',
      'SELECT * FROM items ORDER BY k',
      `SELECT v, tag FROM items WHERE k = ${this.#key()}`,
      'SELECT count(*), sum(v), (SELECT count(*) FROM links) FROM items',
      'SELECT id, v FROM links LEFT JOIN items USING (k) ORDER BY id',
    ]);
  }

  write(): string {
    const [k, other, v] = [this.#key(), this.#key(), 10 * ++this.#values];
    const clause = this.#pick(['', '', '', 'OR IGNORE ', 'OR REPLACE ', 'OR FAIL ', 'OR ROLLBACK ']);
    return this.#pick([
      `INSERT ${clause}INTO items VALUES (${k}, ${v}, NULL)`,
      `INSERT ${clause}INTO items VALUES (${k}, ${v}, 't${other}')`,
      `INSERT ${clause}INTO items VALUES (${k}, ${v}, NULL), (${other}, ${v + 1}, NULL)`,
      `INSERT INTO items VALUES (${k}, ${v}, NULL) ON CONFLICT DO UPDATE SET v = v + 1 RETURNING v`,
      `UPDATE items SET v = ${v} WHERE k = ${k}`,
      `UPDATE items SET v = v + 1 WHERE k = ${k} RETURNING v`,
      `UPDATE items SET v = v - (SELECT v FROM items WHERE k = ${other}) WHERE k = ${k}`,
      `DELETE FROM items WHERE k = ${k}`,
      `DELETE FROM items WHERE k = ${k} RETURNING v`,
      `DELETE FROM items WHERE k = ${k} AND k NOT IN (SELECT k FROM links)`,
      `INSERT OR REPLACE INTO links VALUES (${other % 2}, ${k})`,
      'DELETE FROM links',
    ]);
  }

  /** The statements between BEGIN and the end of a transaction. */
  body(writeShare: number, hasSavepoints: boolean): string[] {
    const prng = this.#prng;
    const body = Array.from({ length: prng.between(1, 4) }, () =>
      prng.chance(writeShare) ? this.write() : this.query(),
    );
    if (!hasSavepoints || !prng.chance(0.15)) return body;
    return [...body.toSpliced(prng.below(body.length), 0, 'SAVEPOINT s'), 'ROLLBACK TO s', this.query()];
  }

  #key(): number {
    return this.#prng.below(keys);
  }

  #pick(choices: readonly string[]): string {
    return this.#prng.pick(choices) as string;
  }
}
