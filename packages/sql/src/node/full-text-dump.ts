/**
 * Full-text tables in a dump. It has the tables in which SQLite keeps their text and their index, and nobody may fill these directly. So their text is
 * inserted into the full-text table itself, and an index over the rows of another table is built at the end.
 */
import { ClusterError } from '@cluster/core';
import { sqlTokens } from '@cluster/transactions/thread';
import { quotedName } from './row-ids.ts';

const create =
  /^CREATE\s+VIRTUAL\s+TABLE\s+(?:IF\s+NOT\s+EXISTS\s+)?("(?:[^"]|"")+"|[^\s"(]+)\s+USING\s+fts[345]\s*\(/i;
/** A statement about a table of a full-text table, such as `docs_content` of `docs`. Names are in quotes or not. */
const ownTable =
  /^(CREATE\s+TABLE|INSERT\s+INTO)\s+(?:IF\s+NOT\s+EXISTS\s+)?(["']?)([^"'(]+)_(config|content|data|docsize|idx|segdir|segments|stat)\2(?=\W)/i;

export class FullTextDump {
  /** The beginning of an insert into each table; null for one whose text is elsewhere. */
  readonly #inserts = new Map<string, string | null>();

  /** @returns the statement to run in place of this one; null for none. */
  take(sql: string): string | null {
    const [head, created] = create.exec(sql) ?? [];
    if (head !== undefined && created !== undefined) {
      this.#remember(created.replace(/^"(.*)"$/s, '$1').replaceAll('""', '"'), sql.slice(head.length));
      return sql;
    }
    if (this.#inserts.size === 0) return sql;
    const [start = '', verb = '', , name = '', part] = ownTable.exec(sql) ?? [];
    const insert = this.#inserts.get(name);
    if (insert === undefined) return sql;
    if (part !== 'content' || insert === null || /^create/i.test(verb)) return null;
    return insert + sql.slice(start.length);
  }

  /** The statements at the end of the script. */
  end(): string[] {
    return [...this.#inserts].flatMap(([name, insert]) =>
      insert === null ? `INSERT INTO ${quotedName(name)} (${quotedName(name)}) VALUES ('rebuild')` : [],
    );
  }

  /** @param args what stands in the brackets: columns, and options with `=`. */
  #remember(name: string, args: string): void {
    const columns: string[] = [];
    let words: string[] = [];
    for (const { start, end } of sqlTokens(args)) {
      const word = args.slice(start, end);
      if (word !== ',' && word !== ')') {
        words.push(word);
        continue;
      }
      if (words[1] !== '=') columns.push(words[0] ?? '');
      else if (words[0]?.toLowerCase() === 'content') {
        if (/^(?:''|"")$/.test(words[2] ?? '')) throw withoutText(name);
        this.#inserts.set(name, null);
      }
      words = [];
    }
    if (!this.#inserts.has(name))
      this.#inserts.set(name, `INSERT INTO ${quotedName(name)} (rowid, ${columns.join(', ')})`);
  }
}

const withoutText = (name: string): ClusterError =>
  new ClusterError({
    code: 'SQL_NOT_ALLOWED',
    fault: 'caller',
    message: `The full-text table ${name} is contentless, so its index cannot be rebuilt.`,
    advice: 'Drop it before you create the dump, and populate it again afterwards.',
  });
