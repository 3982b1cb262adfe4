/**
 * Avoids a bug of SQLite 3.47 to 3.53. If a subquery delivers its rows in the order of the outer `GROUP BY`, SQLite skips the outer sort
 * without comparing the directions. The groups then come in the wrong order, a `LIMIT` keeps the wrong ones, and window functions and
 * compound queries compute wrong values.
 *
 * A constant as the first term of the `GROUP BY` changes no group, and makes SQLite sort. It also keeps SQLite from grouping by an index, so
 * only a query that reads an ordered subquery gets one.
 */
import { sqlTokens } from '@cluster/transactions/thread';
import { folded, unquoted } from './identifiers.ts';

const constant = "'sort first'";
/** SQLite sorts the terms of a compound query to merge them. */
const sorts = /^(?:order|union|intersect|except)$/;
const endsFrom = /^(?:where|group|having|order|limit|union|intersect|except|returning|select|values)$/;

/** A query, a `FROM` clause, or the name of a view or CTE. */
class Source {
  isOrdered = false;
  readonly readers: Source[] = [];
}

/** A statement, or a pair of parentheses. */
class Scope extends Source {
  isQuery = false;
  /** Whether it needs its own rows in an order. */
  sorts = false;
  /** Of its current `SELECT`. */
  from = new Source();
  isInFrom = false;
  /** The name that a following `AS (…)` would define. */
  name = '';
}

interface Grouping {
  readonly scope: Scope;
  readonly from: Source;
  /** The position after `GROUP BY`. */
  readonly at: number;
}

/** Whether the SQL may have a `GROUP BY`. */
export const mayGroup = (sql: string): boolean => /\bgroup\b/i.test(sql);

/**
 * The SQL in a form that SQLite orders correctly. Applying this twice changes nothing.
 * @param viewsNamed the queries of the views with this name, which is in lower case.
 */
export function withSortedGroups(
  sql: string,
  viewsNamed: (name: string) => readonly string[] = () => [],
): string {
  if (!mayGroup(sql)) return sql;
  const graph = new SourceGraph();
  const groupings = graph.read(sql, new Scope()).filter(({ scope }) => scope.sorts || graph.hasWindow);
  if (groupings.length === 0) return sql;
  // The loop also visits the names that these views add.
  for (const [name, source] of graph.names)
    for (const query of viewsNamed(name)) {
      const view = new Scope();
      view.readers.push(source);
      graph.read(query, view);
    }
  graph.propagate();
  let [text, copied] = ['', 0];
  for (const { at } of groupings.filter(({ from }) => from.isOrdered)) {
    text += `${sql.slice(copied, at)} ${constant},`;
    copied = at;
  }
  return text + sql.slice(copied);
}

/** What reads what. It ignores the scopes of names, which at worst causes a needless sort. */
class SourceGraph {
  readonly names = new Map<string, Source>();
  hasWindow = false;
  readonly #ordered: Source[] = [];

  read(sql: string, root: Scope): readonly Grouping[] {
    const tokens = [...sqlTokens(sql)];
    const words = tokens.map(({ start, end }) => folded(sql.slice(start, end)));
    const groupings: Grouping[] = [];
    const outer: Scope[] = [];
    let scope = root;
    for (const [at, { kind, end }] of tokens.entries()) {
      const [word = '', last = ''] = [words[at], words[at - 1]];
      if (endsFrom.test(word)) scope.isInFrom = false;
      if (word === '(') {
        const inner = new Scope();
        if (/^(?:as|materialized)$/.test(last)) inner.readers.push(this.#named(scope.name));
        else if (scope.isInFrom) inner.readers.push(scope.from);
        // It may enclose a join.
        inner.isInFrom = scope.isInFrom;
        inner.from.readers.push(inner);
        outer.push(scope);
        scope = inner;
      } else if (word === ')') scope = outer.pop() ?? scope;
      else if (word === ';') scope = new Scope();
      else if (word === 'select' || word === 'values') scope.isQuery = true;
      else if (word === 'from' && last !== 'distinct') {
        [scope.from, scope.isInFrom] = [new Source(), true];
        scope.from.readers.push(scope);
      } else if (sorts.test(word) && scope.isQuery && words[at + 1] !== 'all') {
        scope.sorts = true;
        this.#ordered.push(scope);
      } else if (word === 'by' && last === 'group' && words[at + 1] !== constant)
        groupings.push({ scope, from: scope.from, at: end });
      else if (kind === 'word' || kind === 'quoted') {
        this.hasWindow ||= word === 'over';
        if (!/^(?:as|not|materialized)$/.test(word)) scope.name = unquoted(word);
        if (scope.isInFrom) this.#named(unquoted(word)).readers.push(scope.from);
      }
    }
    return groupings;
  }

  /** Marks everything that reads an ordered query, directly or not. */
  propagate(): void {
    for (const source of this.#ordered) {
      if (source.isOrdered) continue;
      source.isOrdered = true;
      for (const reader of source.readers) this.#ordered.push(reader);
    }
  }

  #named(name: string): Source {
    return this.names.getOrInsertComputed(name, () => new Source());
  }
}
