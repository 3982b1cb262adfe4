/** Finds the queries of a statement and what each reads, in one pass without recursion. It validates nothing: SQLite does that afterwards. */
import { ExpressionHeight } from './expression-height.ts';
import type { Lexer } from './lexer.ts';
import { levelsOf, Query, type Reference } from './query-graph.ts';
import { ValuesList } from './values-list.ts';

/** SQLite's parser accepts no more. */
const groupsMax = 2500;

/** Nor does it accept more of these, unless the last one is a `VALUES` list. */
const compoundTermsMax = 500;

const roleWords = {
  operator: '+ - / % & | ~ < > = == != <> <= >= << >> || -> ->> and or not is in between collate escape',
  /** Elsewhere they are names, or stand for all columns. */
  infix: '* like glob match regexp',
  postfix: 'isnull notnull',
  separator: ', when then else on using',
  query: 'select values',
  compound: 'union intersect except',
  clause: 'where group having order limit set returning',
  table: 'from join into update references',
  structure: '( ) ; . as case distinct all',
} as const;
type Role = keyof typeof roleWords;
const roles = new Map(
  Object.entries(roleWords).flatMap(([role, words]) =>
    words.split(' ').map((word) => [word, role as Role] as const),
  ),
);

const conditionWords = new Set(['where', 'having', 'on', 'using', 'natural']);
/** They are aggregate functions if they have at most one argument. */
const aggregates = new Set('avg count group_concat json_group_array max min sum total'.split(' '));

/** The CTEs of a `WITH` clause. */
interface Scope {
  readonly outer: Scope | null;
  readonly tables: Map<string, Query>;
  /** The `WITH` of `INSERT INTO t WITH …` does not cover the rest of its statement. */
  readonly isPartial: boolean;
}

/** A statement, a pair of parentheses, or a `CASE` expression. `named` follows `AS`: a CTE, a window or a generated column. */
class Group {
  readonly kind: 'plain' | 'call' | 'case' | 'named' | 'source';
  readonly expression = new ExpressionHeight();
  /** The innermost query, which is its own if `isQuery`. */
  query: Query;
  isQuery = false;
  /** Where its subqueries are recorded. */
  subqueries: Reference[];
  scope: Scope | null;
  /** The list that it has, or in one of whose rows it is. */
  values: ValuesList | null;
  /** After the `AS` of a `CAST` in a row. The name of a type may have several words. */
  isInTypeName = false;
  isInFrom = false;
  isInWith = false;
  isList = false;
  followsAggregateName = false;
  /** About its current expression. The parser may discard the operands of `AND`, `IN` and a function's `ORDER BY`. */
  hasAggregate = false;
  mayDiscard = false;
  /** Whether one of its expressions is certain to call an aggregate function. */
  keepsAggregate = false;
  /** Whether its current CTE is `AS MATERIALIZED`. */
  materializes = false;
  /** Rows of a list that count only if its compound query has another one. */
  uncountedRows = 0;
  height = 0;
  /** Of its highest named window or generated column. */
  namedHeight = 0;
  /** The name that a CTE or a column definition begins with. */
  itemName: string | null = null;

  constructor(kind: Group['kind'], outer: Pick<Group, 'query' | 'subqueries' | 'scope' | 'values'>) {
    this.kind = kind;
    this.query = outer.query;
    this.subqueries = kind === 'named' ? outer.query.inResults : outer.subqueries;
    this.scope = outer.scope;
    this.values = outer.values;
  }
}

export interface Queries {
  readonly root: Query;
  readonly commonTables: readonly Query[];
  /** The tables and views that it names. */
  readonly names: ReadonlySet<string>;
  /** Those that it writes to, and those that its foreign keys refer to. */
  readonly targets: readonly string[];
  readonly parents: readonly string[];
  readonly hasGeneratedColumns: boolean;
}

/** Reads the rest of a statement. @param hasColumns whether it defines columns. */
export const readQueries = (lexer: Lexer, hasColumns = false): Queries =>
  new QueryReader(lexer, hasColumns).read();

class QueryReader {
  readonly #lexer: Lexer;
  readonly #hasColumns: boolean;
  readonly #root = new Query();
  readonly #outer: Group[] = [];
  #group = this.#statement();
  readonly #commonTables: Query[] = [];
  readonly #commonNames = new Set<string>();
  readonly #mentions: { readonly name: string; readonly scope: Scope | null; readonly list: Reference[] }[] =
    [];
  readonly #targets: string[] = [];
  readonly #parents: string[] = [];
  readonly #generated: { readonly name: string | null; readonly height: number }[] = [];
  readonly #usedInGenerated = new Set<string | null>();
  #last = '';
  #followsOperand = false;
  #followsAggregateName = false;
  #expected: 'source' | 'target' | 'parent' | 'list' | null = null;

  constructor(lexer: Lexer, hasColumns: boolean) {
    this.#lexer = lexer;
    this.#hasColumns = hasColumns;
  }

  read(): Queries {
    while (this.#lexer.kind !== null && this.#outer.length <= groupsMax) this.#step();
    const root = this.#root;
    if (this.#outer.length > groupsMax) root.levels = Infinity;
    this.#endStatement();
    for (const { name, height } of this.#generated)
      if (this.#usedInGenerated.has(name)) root.resultHeight += height + levelsOf.generatedColumn;
    const names = this.#resolveNames();
    // What the statement reads through `FROM` clauses alone has no outer query.
    const uncorrelated = new Set([root]);
    for (const query of uncorrelated) {
      query.mayBeCorrelated = false;
      for (const source of query.sources) if (typeof source !== 'string') uncorrelated.add(source);
    }
    const hasGeneratedColumns = this.#generated.length > 0;
    return {
      root,
      names,
      hasGeneratedColumns,
      commonTables: this.#commonTables,
      targets: this.#targets,
      parents: this.#parents,
    };
  }

  #resolveNames(): ReadonlySet<string> {
    const names = new Set<string>();
    for (const { name, scope: innermost, list } of this.#mentions) {
      let isHidden = false;
      for (
        let scope = this.#commonNames.has(name) ? innermost : null;
        scope !== null && !isHidden;
        scope = scope.outer
      ) {
        const table = scope.tables.get(name);
        if (table !== undefined) list.push(table);
        isHidden = table !== undefined && !scope.isPartial;
      }
      if (isHidden) continue;
      list.push(name);
      names.add(name);
    }
    return names;
  }

  #step(): void {
    const lexer = this.#lexer;
    const { word } = lexer;
    const role = this.#roleOf(word);
    const expected = this.#expected;
    const group = this.#group;
    this.#expected = null;
    if (word === '(' && group.isQuery && group.values !== null && lexer.takeLiterals())
      return group.values.endRow();
    this.#note(word);
    this.#noteShape(word, role);
    if (role === undefined && expected !== null && !(word === 'with' && this.#last === '('))
      this.#table(expected);
    else {
      if (role === undefined) this.#operand(word);
      else if (word === '(') this.#parenthesis(expected === 'source');
      else this.#keyword(role, word);
      lexer.next();
      if (word === 'update' && lexer.take('or')) lexer.next();
    }
    // After `AS` or another name, it is part of a type name.
    this.#followsAggregateName =
      !this.#followsOperand &&
      this.#last !== 'as' &&
      aggregates.has(word) &&
      (this.#last === '*' || roles.get(this.#last) !== 'infix');
    this.#followsOperand = role === undefined || word === ')' || role === 'postfix';
    this.#last = word;
  }

  /** Records what a token tells about the current CTE or row. */
  #note(word: string): void {
    const [group, lexer] = [this.#group, this.#lexer];
    const isName = (roles.get(word) ?? 'infix') === 'infix';
    if (group.isInWith && isName && this.#last !== 'as' && this.#last !== 'not') group.itemName = lexer.name;
    if (this.#last === 'as') group.materializes = word === 'materialized';
    if (lexer.kind === 'word' && !group.isInTypeName && this.#last !== 'as' && this.#last !== 'collate')
      group.values?.read(word);
    group.isInTypeName ||= word === 'as' && group.kind === 'call' && !group.isQuery;
  }

  /** Records what decides whether SQLite moves expressions into or out of the current query. */
  #noteShape(word: string, role: Role | undefined): void {
    const { query, isQuery } = this.#group;
    if (role === 'compound' || word === 'over' || word === 'window') query.isSimple = false;
    query.hasCondition ||= conditionWords.has(word);
    this.#group.mayDiscard ||= word === 'and' || word === 'in' || (word === 'by' && !isQuery);
    if (!isQuery) return;
    query.isDistinct ||= word === 'distinct' && this.#last === 'select';
    query.isGrouped ||= word === 'group';
    query.hasLimit ||= word === 'limit';
  }

  #roleOf(word: string): Role | undefined {
    const role = word === '' ? undefined : roles.get(word);
    if (role === 'infix') return this.#followsOperand || this.#last === 'not' ? 'operator' : undefined;
    return word === 'from' && this.#last === 'distinct' ? 'structure' : role;
  }

  #table(expected: 'source' | 'target' | 'parent' | 'list'): void {
    const { query, subqueries, scope, values } = this.#group;
    const { schema, name } = this.#lexer.takeName();
    if (expected === 'parent') return void this.#parents.push(name);
    if (expected === 'target') this.#targets.push(name);
    values?.read('select');
    const list = expected === 'list' ? subqueries : query.sources;
    this.#mentions.push({ name, list, scope: schema === null && expected !== 'target' ? scope : null });
  }

  #operand(word: string): void {
    const group = this.#group;
    if (word === 'end' && group.kind === 'case' && this.#followsOperand && this.#last !== 'over')
      return this.#close();
    // Each window becomes a subquery, and each full join may wrap a column in a call.
    if (word === 'over' || word === 'full') group.query.levels++;
    if (this.#hasColumns) group.itemName ??= this.#lexer.name;
    else if (word === 'with' && !group.isInWith) {
      // It may also be a name. The scope then stays empty.
      const isPartial = this.#outer.length === 0 && this.#targets.length > 0;
      group.scope = { outer: group.scope, tables: new Map(), isPartial };
      group.isInWith = true;
      group.isInFrom &&= this.#last !== '(';
    }
    if (this.#hasColumns && (this.#outer[2] ?? group).kind === 'named')
      this.#usedInGenerated.add(this.#lexer.name);
  }

  #keyword(role: Role, word: string): void {
    if (role === 'operator' || role === 'postfix') {
      this.#group.expression.operator(word);
      if (word === 'in') this.#expected = 'list';
    } else if (word === 'case') this.#open('case');
    else if (word === 'all' && this.#last === 'union')
      this.#group.query.levels += levelsOf.compoundTerm - levelsOf.mergedTerm;
    else if (word === ';') this.#endStatement();
    else if (word === ')') {
      this.#closeCases();
      this.#close();
    } else if (role === 'separator') this.#separator(word);
    else if (role !== 'structure') this.#clause(role, word);
  }

  #separator(word: string): void {
    this.#endExpression();
    if (word !== ',') return;
    const group = this.#group;
    group.isList = true;
    group.itemName = null;
    if (group.isInFrom) this.#expected = 'source';
  }

  #clause(role: Role, word: string): void {
    this.#closeCases();
    this.#endExpression();
    const group = this.#group;
    if (word === 'references') this.#expected = 'parent';
    if (role === 'query') this.#becomeQuery();
    if (!group.isQuery || word === 'references') return;
    const { query } = group;
    this.#endValues(role === 'compound');
    if (word === 'values') {
      group.values = new ValuesList();
      query.levels += levelsOf.compoundTerm * group.uncountedRows;
      group.uncountedRows = 0;
    }
    if (role === 'compound') query.levels += levelsOf.mergedTerm;
    group.subqueries = role === 'query' ? query.inResults : query.inClauses;
    group.isInWith = false;
    group.isInFrom = word === 'join' || (word === 'from' && this.#last !== 'delete');
    if (role === 'table') this.#expected = group.isInFrom ? 'source' : 'target';
  }

  #parenthesis(isSource: boolean): void {
    if (isSource) {
      this.#open('source');
      this.#becomeQuery();
      this.#group.isInFrom = true;
      this.#expected = 'source';
    } else if (this.#last === 'as' || (this.#last === 'materialized' && this.#group.isInWith))
      this.#open('named');
    else this.#open(this.#followsOperand ? 'call' : 'plain');
  }

  #open(kind: Group['kind']): void {
    // A function with a quoted name is not known to be constant, and may be `iif()`, which takes two levels.
    if (kind === 'call' && this.#last === '') this.#group.values?.read('');
    if (kind === 'call' && /^(?:i?if)?$/.test(this.#last)) this.#group.expression.operator('iif');
    this.#outer.push(this.#group);
    this.#group = new Group(kind, this.#group);
    this.#group.followsAggregateName = kind === 'call' && this.#followsAggregateName;
  }

  #becomeQuery(): void {
    const group = this.#group;
    const outer = this.#outer.at(-1);
    if (group.isQuery || outer === undefined) return;
    const query = new Query();
    if (group.kind === 'source') outer.query.sources.push(query);
    else if (group.kind === 'named' && outer.itemName !== null) {
      outer.scope?.tables.set(outer.itemName, query);
      this.#commonNames.add(outer.itemName);
      query.isMaterialized = outer.materializes;
      this.#commonTables.push(query);
    } else {
      group.subqueries.push(query);
      query.levels++;
    }
    [group.query, group.isQuery, group.subqueries, group.values] = [query, true, query.inClauses, null];
  }

  #closeCases(): void {
    while (this.#group.kind === 'case') this.#close();
  }

  #close(): void {
    this.#endExpression();
    const group = this.#group;
    if (group.isQuery) {
      this.#endValues(false);
      group.query.resultHeight += group.namedHeight;
    }
    const outer = this.#outer.pop();
    if (outer === undefined) return;
    this.#group = outer;
    if (group.isQuery) return;
    outer.hasAggregate ||= group.keepsAggregate || (group.followsAggregateName && !group.isList);
    const height = group.height + (group.kind === 'plain' ? Number(group.isList) : levelsOf.call);
    if (outer.isQuery) outer.values?.endRow();
    outer.expression.part(height);
    if (group.kind !== 'named') return;
    if (this.#hasColumns) this.#generated.push({ name: outer.itemName, height: group.height });
    const owner = this.#hasColumns ? (this.#outer[0] ?? outer) : outer;
    owner.namedHeight = Math.max(owner.namedHeight, height);
  }

  #endExpression(): void {
    const group = this.#group;
    const { query } = group;
    const height = group.expression.end();
    if (group.hasAggregate && !group.mayDiscard && group.subqueries === query.inResults) {
      if (group.isQuery) query.callsAggregate = true;
      else group.keepsAggregate = true;
    }
    group.hasAggregate = false;
    if (group.isQuery) group.mayDiscard = false;
    if (!group.isQuery) group.height = Math.max(group.height, height);
    else if (group.subqueries === query.inResults) query.resultHeight = Math.max(query.resultHeight, height);
    else query.clauseHeight = Math.max(query.clauseHeight, height);
  }

  #endValues(isCompound: boolean): void {
    const group = this.#group;
    if (group.values === null) return;
    const { rows, terms } = group.values;
    const counted = isCompound ? Math.max(terms, Math.min(rows, compoundTermsMax)) : terms;
    group.query.levels += levelsOf.compoundTerm * counted;
    if (isCompound) group.uncountedRows += rows - counted;
    group.values = null;
  }

  #endStatement(): void {
    while (this.#outer.length > 0) this.#close();
    this.#close();
    if (this.#lexer.kind !== null) this.#group = this.#statement();
  }

  /** A trigger has several. */
  #statement(): Group {
    const query = new Query();
    this.#root.sources.push(query);
    const group = new Group('plain', { query, subqueries: query.inClauses, scope: null, values: null });
    group.isQuery = true;
    return group;
  }
}
