/**
 * Counts the rows of a `VALUES` list that SQLite compiles recursively. It loops over constant rows, and over a list without any. In a list
 * with both kinds, each run of constant rows and each other row is a term of a compound query: see `sqlite3MultiValues`.
 */
import { functionsOfQueries } from '../../../functions.ts';

const keywords = new Set(
  'and as between case cast collate distinct else end escape false from in is isnull not notnull null or then true when'.split(
    ' ',
  ),
);
/** Functions that are not constant, among them aggregates and those of full-text tables. */
const volatile =
  /^(?:random|current_|sqlite_|fts5_|bm25|highlight|snippet|offsets|match|avg|count|sum|total|median|percentile|string_agg)|group_/;

export class ValuesList {
  rows = 0;
  #terms = 0;
  #isRecursive = false;
  #isInRun = false;
  /** What is known about the current row. */
  #isConstant = true;
  #mayBeFolded = false;
  #hasAffinity = false;

  /** Without the first one. */
  get terms(): number {
    return this.#isRecursive ? Math.max(0, this.#terms - 1) : 0;
  }

  /** Takes a word of the current row, outside its subqueries. */
  read(word: string): void {
    this.#isConstant &&= keywords.has(word) || (functionsOfQueries.has(word) && !volatile.test(word));
    // The parser reduces `… AND 0` and `… IN ()` to a constant.
    this.#mayBeFolded ||= word === 'and' || word === 'in';
    this.#hasAffinity ||= word === 'cast';
    this.#isRecursive ||= word === 'over';
  }

  endRow(): void {
    this.rows++;
    const continuesRun = this.#isConstant && this.#isInRun;
    this.#isRecursive ||= continuesRun || this.#mayBeFolded;
    if (!continuesRun) this.#terms++;
    this.#isInRun = continuesRun || (this.#isConstant && !this.#hasAffinity);
    this.#isConstant = true;
    this.#mayBeFolded = this.#hasAffinity = false;
  }
}
