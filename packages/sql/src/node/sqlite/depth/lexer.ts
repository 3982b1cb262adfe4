/**
 * Splits SQL exactly where SQLite does. `sqlTokens` differs for Unicode spaces and Tcl parameters, behind which a chain could hide, and is
 * too slow to read every bulk insert again.
 */

/** `quoted`: a quoted name, or a string, which SQLite also accepts as a name. `value`: a number, a blob or a parameter. */
type TokenKind = 'word' | 'quoted' | 'value' | 'sign';

const isDigit = (code: number): boolean => code >= 48 && code <= 57;
const isLetter = (code: number): boolean =>
  ((code | 32) >= 97 && (code | 32) <= 122) || code === 95 || code > 127;
const isInWord = (code: number): boolean => isLetter(code) || isDigit(code) || code === 36;
const byteOrderMark = 0xfeff;
const parameter = /\?\d*|[$@:#](?:[\w$\u0080-\uffff]+|::)*(?:\([^\t-\r )]*\)?)?/y;
const literals =
  /(?:[ \t\r\n]*(?:-?\d[\d.]*|x?'[^']*'(?:'[^']*'){0,99}|null|\?\d*)[ \t\r\n]*(?:,|(?=\)))){1,200}\)/iy;
const literalRows = new RegExp(String.raw`(?:[ \t\r\n]*(?:,[ \t\r\n]*)?\(${literals.source}){1,50}`, 'iy');
const operator = /->>?|\|\||[<>=!]=|<[<>]|>>|[^]/y;

/** SQLite ignores the case of ASCII letters only. */
export const foldCase = (name: string): string =>
  /[\u0080-\uffff]/.test(name)
    ? name.replace(/[A-Z]/g, (letter) => letter.toLowerCase())
    : name.toLowerCase();

/** A cursor over the tokens of a SQL string. */
export class Lexer {
  /** Null at the end. */
  kind: TokenKind | null = null;
  /** A word in lower case, or a sign. Empty for other tokens. */
  word = '';
  readonly #sql: string;
  #start = 0;
  #end = 0;

  constructor(sql: string) {
    this.#sql = sql;
    this.next();
  }

  /** The token as a name, without quotes and in lower case. */
  get name(): string {
    if (this.kind !== 'quoted') return foldCase(this.#sql.slice(this.#start, this.#end));
    const quote = this.#sql.charAt(this.#end - 1);
    return foldCase(this.#sql.slice(this.#start + 1, this.#end - 1).replaceAll(quote + quote, quote));
  }

  /** The SQL from this token on. */
  get rest(): string {
    return this.#sql.slice(this.#start);
  }

  /** Skips the token if it is one of these words. */
  take(...words: readonly string[]): boolean {
    const isFound = words.includes(this.word);
    if (isFound) this.next();
    return isFound;
  }

  /** At an opening parenthesis: skips a row that has only literals and parameters, as most of a bulk insert does. */
  takeLiterals(): boolean {
    literals.lastIndex = this.#end;
    if (!literals.test(this.#sql)) return false;
    this.#end = literals.lastIndex;
    this.next();
    return true;
  }

  /** At `VALUES`: skips it, and all such rows that follow. */
  takeLiteralRows(): void {
    literalRows.lastIndex = this.#end;
    while (literalRows.test(this.#sql)) this.#end = literalRows.lastIndex;
    this.next();
  }

  /** Reads a name, which may have a schema. */
  takeName(): { readonly schema: string | null; readonly name: string } {
    const first = this.name;
    this.next();
    if (!this.take('.')) return { schema: null, name: first };
    const { name } = this;
    this.next();
    return { schema: first, name };
  }

  next(): void {
    this.#start = this.#afterSpace(this.#end);
    this.kind = this.#start < this.#sql.length ? this.#scan(this.#start) : null;
    const text = this.kind === 'word' || this.kind === 'sign' ? this.#sql.slice(this.#start, this.#end) : '';
    this.word = this.kind === 'word' ? foldCase(text) : text;
  }

  #scan(start: number): TokenKind {
    const sql = this.#sql;
    const [sign, code] = [sql.charAt(start), sql.charCodeAt(start)];
    this.#end = start + 1;
    if (sign === ',' || sign === '(' || sign === ')') return 'sign';
    if ((sign === 'x' || sign === 'X') && sql[start + 1] === "'") {
      this.#end = this.#after("'", start + 2);
      return 'value';
    }
    if (isLetter(code) || isDigit(code)) {
      while (isInWord(sql.charCodeAt(this.#end)) || (isDigit(code) && sql[this.#end] === '.')) this.#end++;
      return isDigit(code) ? 'value' : 'word';
    }
    if ('\'"`['.includes(sign)) {
      this.#end = this.#after(sign === '[' ? ']' : sign, this.#end);
      if (sign !== '[') while (sql[this.#end] === sign) this.#end = this.#after(sign, this.#end + 1);
      return 'quoted';
    }
    const pattern = '?$@:#'.includes(sign) ? parameter : operator;
    pattern.lastIndex = start;
    pattern.test(sql);
    this.#end = pattern.lastIndex;
    return pattern === parameter ? 'value' : 'sign';
  }

  #afterSpace(from: number): number {
    const sql = this.#sql;
    let at = from;
    while (at < sql.length) {
      const code = sql.charCodeAt(at);
      if (code <= 32 || code === byteOrderMark) at++;
      else if (sql[at] === '-' && sql[at + 1] === '-') at = this.#after('\n', at);
      else if (sql[at] === '/' && sql[at + 1] === '*') at = this.#after('*/', at + 2);
      else break;
    }
    return at;
  }

  #after(mark: string, from: number): number {
    const found = this.#sql.indexOf(mark, from);
    return found === -1 ? this.#sql.length : found + mark.length;
  }
}
