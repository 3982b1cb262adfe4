import { levelsOf } from './query-graph.ts';

const calls = new Set(['like', 'glob', 'match', 'regexp', '->', '->>']);

/** An upper bound on the height of an expression, from its operators and the heights of its parenthesised parts. */
export class ExpressionHeight {
  /** `AND` and `OR`, which bind weakest. So only the highest of their operands counts. */
  #connectives = 0;
  #highestOperand = 0;
  #operators = 0;
  #highestPart = 0;
  /** Each has an `AND` that is not a connective. */
  #openBetweens = 0;

  operator(word: string): void {
    if ((word === 'and' || word === 'or') && this.#openBetweens === 0) {
      this.#connectives++;
      this.#endOperand();
      return;
    }
    this.#operators += word === 'in' ? levelsOf.inList : calls.has(word) ? levelsOf.call : 1;
    this.#openBetweens += Number(word === 'between') - Number(word === 'and');
  }

  part(height: number): void {
    this.#highestPart = Math.max(this.#highestPart, height);
  }

  /** Returns the height, and begins the next expression. */
  end(): number {
    this.#endOperand();
    const height = this.#connectives + this.#highestOperand;
    this.#connectives = this.#highestOperand = this.#openBetweens = 0;
    return height;
  }

  #endOperand(): void {
    this.#highestOperand = Math.max(this.#highestOperand, this.#operators + this.#highestPart);
    this.#operators = this.#highestPart = 0;
  }
}
