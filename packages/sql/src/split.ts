/** Cuts a text of SQL into its statements. The text may come in pieces of any size. */
import { sqlTokens } from '@cluster/transactions/thread';

/** Follows the words of a text, and tells which semicolons end a statement: the body of a trigger has its own, up to its END. */
export class StatementEnds {
  #isTrigger = false;
  #before = '';
  #last = '';

  /** @param word the next word or sign, in lower case. @returns whether the statement ends with it. */
  take(word: string): boolean {
    const ends = word === ';' && (!this.#isTrigger || (this.#before === ';' && this.#last === 'end'));
    // Elsewhere, `trigger` may be the name of a column.
    if (word === 'trigger' && /^(?:create|temp|temporary)$/.test(this.#last)) this.#isTrigger = true;
    if (ends) this.#isTrigger = false;
    this.#before = ends ? '' : this.#last;
    this.#last = ends ? '' : word;
    return ends;
  }
}

export class StatementSplitter {
  /** From the beginning of the unfinished statement. */
  #text = '';
  /** Further pieces of the text. They are all within one string. */
  #more: string[] = [];
  /** What ends the string at the end of the text. */
  #closer: string | null = null;
  /** How far the text has been read. */
  #at = 0;
  #isEmpty = true;
  #ends = new StatementEnds();
  readonly #onStatement: ((line: number) => void) | undefined;
  /** The line number at `#counted` of the text. */
  #line = 1;
  #counted = 0;

  /** @param onStatement receives the line number of each statement's first token, as soon as that is read. */
  constructor(onStatement?: (line: number) => void) {
    this.#onStatement = onStatement;
  }

  /** @returns the statements that are complete, without their semicolons. */
  add(piece: string): string[] {
    this.#more.push(piece);
    // Otherwise, a long string would be read again with each piece.
    if (this.#closer !== null && !piece.includes(this.#closer)) return [];
    return this.#read(false);
  }

  /** The text after the last complete statement. */
  get rest(): string {
    return this.#text + this.#more.join('');
  }

  /** @returns the rest. */
  end(): string[] {
    const statements = this.#read(true);
    return this.#isEmpty ? statements : [...statements, withPlainSpaces(this.#text.trim())];
  }

  #read(isEnd: boolean): string[] {
    const text = this.#text + this.#more.join('');
    this.#more = [];
    this.#closer = null;
    const statements: string[] = [];
    let start = 0;
    for (const { kind, start: from, end } of sqlTokens(text, this.#at)) {
      const isSemicolon = text[from] === ';' && end === from + 1;
      // The next piece may go on with this token.
      if (end === text.length && !isEnd && !isSemicolon) {
        if (kind === 'quoted') this.#closer = text[from] === '[' ? ']' : (text[from] ?? null);
        break;
      }
      this.#at = end;
      if (this.#ends.take(kind === 'quoted' ? '' : text.slice(from, end).toLowerCase())) {
        if (!this.#isEmpty) statements.push(withPlainSpaces(text.slice(start, from).trim()));
        start = end;
        this.#isEmpty = true;
      } else if (this.#isEmpty) {
        this.#isEmpty = false;
        this.#onStatement?.(this.#lineAt(text, from));
      }
    }
    if (this.#onStatement !== undefined) this.#lineAt(text, start);
    this.#counted -= start;
    this.#text = text.slice(start);
    this.#at -= start;
    return statements;
  }

  #lineAt(text: string, offset: number): number {
    for (; this.#counted < offset; this.#counted++) if (text.charCodeAt(this.#counted) === 10) this.#line++;
    return this.#line;
  }
}

/** Text editors and web pages write no-break spaces, which SQLite takes for letters. Those within strings stay. */
function withPlainSpaces(sql: string): string {
  if (!sql.includes('\u00A0')) return sql;
  let [text, copied] = ['', 0];
  const plain = (from: number, to: number): string => sql.slice(from, to).replaceAll('\u00A0', ' ');
  for (const { kind, start, end } of sqlTokens(sql)) {
    if (kind !== 'quoted') continue;
    text += plain(copied, start) + sql.slice(start, end);
    copied = end;
  }
  return text + plain(copied, sql.length);
}

/** The statements of a text. */
export function splitStatements(text: string): string[] {
  const splitter = new StatementSplitter();
  return [...splitter.add(text), ...splitter.end()];
}

/**
 * Splits the input of a SQL shell into the statements that a semicolon has ended, and the text after them.
 * `isPartial` tells whether that text begins another statement, or has only whitespace and comments.
 */
export function splitSql(text: string): {
  readonly statements: string[];
  readonly rest: string;
  readonly isPartial: boolean;
} {
  const splitter = new StatementSplitter();
  const statements = splitter.add(text);
  const { rest } = splitter;
  return { statements, rest, isPartial: splitter.end().length > 0 };
}
