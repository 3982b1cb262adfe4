/** Schema migrations, as programs make them: some rebuild a referenced table, some fail, some are repeated in another form. */
import { ClusterError, type Prng } from '@cluster/core';
import { describeError } from '@cluster/core/support';
import type { migrate as migrateOfToday, Querying } from '@cluster/sql';
import { demand } from '../target.ts';

const first = `CREATE TABLE people (id INTEGER PRIMARY KEY, name TEXT);
CREATE TABLE posts (id INTEGER PRIMARY KEY, person INTEGER NOT NULL REFERENCES people ON DELETE CASCADE, title);
CREATE TABLE notes (id INTEGER PRIMARY KEY, person INTEGER REFERENCES people (id) ON DELETE SET NULL ON UPDATE CASCADE);
CREATE TABLE keys (person INTEGER PRIMARY KEY REFERENCES people ON DELETE CASCADE, secret) WITHOUT ROWID;
CREATE VIEW named AS SELECT name, title FROM people JOIN posts ON person = people.id;
CREATE TABLE changes (what);
INSERT INTO people (name) VALUES ('ann'), ('ben'), ('cy');
INSERT INTO posts (person) VALUES (1), (1), (2);
INSERT INTO notes (person) VALUES (1), (NULL), (3);
INSERT INTO keys VALUES (1, 'x'), (2, 'y');
`;
const counts = `SELECT (SELECT count(*) FROM people), (SELECT count(*) FROM posts),
  (SELECT count(person) FROM notes), (SELECT count(*) FROM keys), (SELECT count(*) FROM named)`;

/** Random statements make these triggers and views, and some refer to columns that are not there. */
const faultOfOthers = /error in (?:trigger rn|view vn)\d: (?!no such table)/;

/** Forms in which an editor, or git on another system, saves the same text. */
const forms: readonly ((text: string) => string)[] = [
  (text) => text,
  (text) => text.replaceAll('\n', '\r\n'),
  (text) => `\uFEFF${text}`,
  (text) => text.trimEnd(),
  (text) => `${text}\n`,
];

export class Migrations {
  readonly #migrate: typeof migrateOfToday;
  readonly #cluster: Querying;
  readonly #changes = [first];
  #made = 0;

  constructor(migrate: typeof migrateOfToday, cluster: Querying) {
    this.#migrate = migrate;
    this.#cluster = cluster;
  }

  /** @param mayRebuild whether all replicas support rebuilding a table */
  async next(prng: Prng, mayRebuild: boolean): Promise<string> {
    const of = <T>(choices: readonly T[]): T => choices[prng.below(choices.length)] as T;
    if (this.#made === 0) await this.#migrateTo(this.#changes);
    const number = this.#changes.length;
    const before = await this.#rows(counts);
    const kind = of([
      'same',
      'edited',
      'fails',
      'plain',
      ...(mayRebuild ? ['rebuild', 'rebuild', 'breaks'] : []),
    ]);
    switch (kind) {
      case 'same': {
        await this.#migrateTo(this.#changes.map((text) => of(forms)(text)));
        break;
      }
      case 'edited':
        await this.#refused([...this.#changes.slice(0, -1), `${this.#changes.at(-1)}; SELECT 1`]);
        break;
      case 'fails':
        await this.#refused([
          ...this.#changes,
          `CREATE TABLE half (a); UPDATE people SET name = 'half'; INSERT INTO absent VALUES (1)`,
        ]);
        demand(
          (await this.#rows("SELECT count(*) FROM people WHERE name = 'half'"))[0] === 0,
          'half of a change of the schema was made',
        );
        break;
      case 'breaks':
        // Ann has posts.
        await this.#refused([...this.#changes, rebuild(number, 'WHERE id > 1')]);
        break;
      case 'plain':
        this.#changes.push(
          of([
            '-- nothing but a comment',
            `CREATE INDEX by_name${number} ON people (name);\n`,
            `ALTER TABLE posts ADD COLUMN c${number} DEFAULT 'x;y';\n-- done\n`,
            `CREATE TRIGGER log${number} AFTER UPDATE ON people BEGIN\n  INSERT INTO changes VALUES ('a;b');\n  DELETE FROM changes;\nEND;`,
          ]),
        );
        await this.#migrateTo(this.#changes, prng.chance(0.5) ? 2 : 1);
        break;
      default: {
        const text = rebuild(number);
        const change = of([
          text,
          `PRAGMA foreign_keys=OFF;\n${text}PRAGMA foreign_keys=ON;\n`,
          `-- RedefineTables\nPRAGMA defer_foreign_keys=ON;\nPRAGMA foreign_keys=OFF;\n${text}PRAGMA foreign_keys=ON;\nPRAGMA defer_foreign_keys=OFF;\n`,
        ]);
        await this.#rebuild(change, prng.chance(0.3) ? 2 : 1);
      }
    }
    const after = await this.#rows(counts);
    demand(
      String(after) === String(before),
      `a change of the schema (${kind}) changed rows: ${String(before)} to ${String(after)}`,
    );
    return kind;
  }

  /** SQLite does not rename a table while another statement's trigger or view is invalid, unless the migration asks for that. */
  async #rebuild(change: string, callers: number): Promise<void> {
    try {
      await this.#migrateTo([...this.#changes, change], callers);
      this.#changes.push(change);
    } catch (error) {
      if (!faultOfOthers.test(describeError(error))) throw error;
      // This fails if the refusal has left anything behind.
      this.#changes.push(`PRAGMA legacy_alter_table=ON;\n${change}`);
      await this.#migrateTo(this.#changes, callers);
    }
  }

  /** @param callers nodes that migrate at the same time */
  async #migrateTo(changes: readonly string[], callers = 1): Promise<void> {
    const made = await Promise.allSettled(
      Array.from({ length: callers }, () => this.#migrate(this.#cluster, changes)),
    );
    let sum = 0;
    for (const one of made) {
      if (one.status === 'rejected') throw one.reason;
      sum += one.value;
    }
    demand(
      sum === changes.length - this.#made,
      `${sum} changes of the schema were made, not ${changes.length - this.#made}`,
    );
    this.#made = changes.length;
  }

  async #refused(changes: readonly string[]): Promise<void> {
    const error = await this.#migrate(this.#cluster, changes).then(
      () => null,
      (reason: unknown) => reason,
    );
    demand(
      ClusterError.is(error) && error.fault === 'caller',
      `a wrong change of the schema gave ${String(error)}`,
    );
  }

  async #rows(sql: string): Promise<readonly unknown[]> {
    return (await this.#cluster.query(sql, { consistency: 'linearizable' })).rows[0] ?? [];
  }
}

/** SQLite's own way to change a column. */
const rebuild = (number: number, where = ''): string =>
  `CREATE TABLE new_people (id INTEGER PRIMARY KEY, name TEXT NOT NULL DEFAULT 'version ${number}');
INSERT INTO new_people SELECT id, name FROM people ${where};
DROP VIEW named;
DROP TABLE people;
ALTER TABLE new_people RENAME TO people;
CREATE VIEW named AS SELECT name, title FROM people JOIN posts ON person = people.id;
`;
