/**
 * Divides a script of SQL, such as the output of `sqlite3 old.db .dump`, into parts that the log can carry. Each part is one write.
 */
import { ClusterError } from '@cluster/core';
import type { SqlValue } from '@cluster/transactions';
import { sqlTokens } from '@cluster/transactions/thread';
import { StatementSplitter } from '../split.ts';
import { FullTextDump } from './full-text-dump.ts';

export interface ImportPart {
  readonly sql: string;
  readonly params: readonly SqlValue[];
  /** Number of statements of the script up to the end of this part. */
  readonly statements: number;
  /** Whether the rows may refer to rows that come later. */
  readonly hasFreeOrder: boolean;
}

/** Characters of a part. A single statement may have more. */
const partLength = 256 * 1024;
/** Rows that are inserted by one statement. SQLite compiles it faster than one statement for each row. */
const rowsTogether = 500;
/** From here on, bytes are taken out of a statement: as digits they would take twice the room. */
const longLength = 64 * 1024;

const insert = /^INSERT INTO (?:"(?:[^"]|"")+"|[^\s"(]+)(?:\s*\([^()]*\))?\s*VALUES(?=\s*\()/i;
/** How a dump makes a virtual table. */
const virtualTable =
  /^INSERT INTO sqlite_(?:schema|master)\s*\([^()]*\)\s*VALUES\s*\('table',.*'(CREATE VIRTUAL TABLE (?:[^']|'')*)'\)$/i;

/** Takes a script piece by piece, and returns the parts that are complete. */
export class ImportParts {
  readonly #splitter = new StatementSplitter();
  readonly #fullText = new FullTextDump();
  #lines: string[] = [];
  #length = 0;
  #statements = 0;
  #hasFreeOrder = false;
  /** The beginning that consecutive inserts have in common. */
  #head = '';
  #rows = 0;

  /** @throws ClusterError `SQL_NOT_ALLOWED` */
  add(piece: string): ImportPart[] {
    return this.#take(this.#splitter.add(piece));
  }

  /** @throws ClusterError `SQL_NOT_ALLOWED` */
  end(): ImportPart[] {
    return [...this.#take([...this.#splitter.end(), ...this.#fullText.end()]), ...this.#finish()];
  }

  #take(statements: readonly string[]): ImportPart[] {
    const parts: ImportPart[] = [];
    for (const given of statements) {
      this.#statements++;
      if (this.#isSetting(given, parts)) continue;
      const sql = this.#fullText.take(virtualTable.exec(given)?.[1]?.replaceAll("''", "'") ?? given);
      if (sql === null) continue;
      if (sql.length > longLength) {
        parts.push(...this.#finish(), this.#part(withBytesAsValues(sql)));
        continue;
      }
      this.#append(sql);
      if (this.#length >= partLength) parts.push(...this.#finish());
    }
    return parts;
  }

  /** Each part is a transaction already, and each node chooses its settings for itself. */
  #isSetting(sql: string, parts: ImportPart[]): boolean {
    const words = sql.slice(0, 100).toLowerCase();
    if (/^(?:begin|commit|end|savepoint|release)\b/.test(words)) return true;
    if (/^rollback\b/.test(words))
      throw new ClusterError({
        code: 'SQL_NOT_ALLOWED',
        fault: 'caller',
        message: 'The script ends with ROLLBACK, so the dump has failed.',
        advice: 'Create the dump again, or repair the old database first (`.recover`).',
      });
    if (!words.startsWith('pragma')) return false;
    const [, value] = /^pragma\s+foreign_keys\s*[=(]\s*'?(\w+)/.exec(words) ?? [];
    if (value !== undefined) {
      parts.push(...this.#finish());
      this.#hasFreeOrder = !/^(?:on|yes|true|1)$/.test(value);
    }
    return true;
  }

  #append(sql: string): void {
    const head = / ON CONFLICT | RETURNING /i.test(sql) ? '' : (insert.exec(sql)?.[0] ?? '');
    const follows = head !== '' && head === this.#head && ++this.#rows < rowsTogether;
    if (follows) this.#lines.push(',', sql.slice(head.length));
    else {
      this.#lines.push(this.#lines.length === 0 ? '' : '\n;', sql);
      this.#head = head;
      this.#rows = 1;
    }
    this.#length += sql.length;
  }

  #finish(): ImportPart[] {
    const sql = this.#lines.join('');
    this.#lines = [];
    this.#length = 0;
    this.#head = '';
    return sql === '' ? [] : [this.#part({ sql, params: [] })];
  }

  #part(text: Pick<ImportPart, 'sql' | 'params'>): ImportPart {
    return { ...text, statements: this.#statements, hasFreeOrder: this.#hasFreeOrder };
  }
}

/** A statement with parameters in place of `X'…'`. */
function withBytesAsValues(sql: string): Pick<ImportPart, 'sql' | 'params'> {
  const params: SqlValue[] = [];
  let [text, copied, sign] = ['', 0, -1];
  for (const { kind, start, end } of sqlTokens(sql)) {
    if (kind === 'quoted' && sign === start - 1 && sql[start] === "'") {
      params.push(new Uint8Array(Buffer.from(sql.slice(start + 1, end - 1), 'hex')));
      text += `${sql.slice(copied, sign)}?${params.length}`;
      copied = end;
    }
    sign = end === start + 1 && /x/i.test(sql[start] ?? '') ? start : -1;
  }
  return { sql: text + sql.slice(copied), params };
}
