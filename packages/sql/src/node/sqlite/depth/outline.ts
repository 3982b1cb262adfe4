/** What a statement reads, and what it does to the schema. */
import { Lexer } from './lexer.ts';
import { levelsOf } from './query-graph.ts';
import { type Queries, readQueries } from './query-reader.ts';

export interface Outline extends Queries {
  /** `extend` adds a column. `rewrite` changes, renames or drops one, or renames a table: SQLite then compiles all views and triggers. */
  readonly action: 'run' | 'create' | 'drop' | 'extend' | 'rewrite';
  /** The type and name of its schema object. */
  readonly type: string;
  readonly name: string;
  /** The table of a trigger, the new name of a renamed table, and otherwise `name`. */
  readonly table: string;
  /** What follows the name in a `CREATE` statement. SQLite stores it unchanged. */
  readonly body?: string;
}

const running = (queries: Queries): Outline => ({ ...queries, action: 'run', type: '', name: '', table: '' });

function reading(queries: Queries, names: readonly string[]): Queries {
  for (const statement of queries.root.sources)
    if (typeof statement !== 'string') for (const name of names) statement.sources.push(name);
  return { ...queries, names: new Set([...queries.names, ...names]) };
}

export function outlineOf(sql: string): Outline {
  const lexer = new Lexer(sql);
  while (lexer.take('explain', 'query', 'plan'));
  const verb = lexer.word;
  if (!lexer.take('create', 'drop', 'alter')) return running(readQueries(lexer));
  lexer.take('temp', 'temporary', 'unique', 'virtual');
  const type = lexer.word;
  lexer.next();
  if (verb !== 'alter' && lexer.take('if')) while (lexer.take('not', 'exists'));
  const { schema, name } = lexer.takeName();
  const object = { type, name, table: name };
  if (verb === 'create') return creation(lexer, type, name);
  // An object of that name may remain in the main schema.
  if (verb === 'drop')
    return { ...readQueries(lexer), ...object, action: schema === 'temp' ? 'run' : 'drop' };
  if (!lexer.take('rename', 'drop')) {
    // `ALTER COLUMN` runs a `DROP COLUMN`.
    const action = lexer.word === 'alter' ? 'rewrite' : 'extend';
    return { ...reading(readQueries(lexer, true), [name]), ...object, action };
  }
  const table = lexer.take('to') ? lexer.takeName().name : name;
  return { ...reading(readQueries(lexer), [name]), ...object, table, action: 'rewrite' };
}

function creation(lexer: Lexer, type: string, name: string): Outline {
  const object = {
    action: 'create',
    type,
    name,
    table: name,
    body: lexer.rest.replace(/;$/, '').trimEnd(),
  } as const;
  if (type === 'index' || type === 'trigger') {
    while (lexer.kind !== null && !lexer.take('on')) lexer.next();
    const table = lexer.takeName().name;
    const queries = readQueries(lexer);
    return type === 'index' ? running(reading(queries, [table])) : { ...queries, ...object, table };
  }
  if (type === 'view') {
    const queries = readQueries(lexer);
    queries.root.views = 1;
    return { ...queries, ...object };
  }
  if (lexer.take('as')) return running(readQueries(lexer));
  if (!lexer.take('using')) return { ...readQueries(lexer, true), ...object };
  // FTS5 accepts any prefix of the option `content`.
  const contents: string[] = [];
  while (lexer.kind !== null) {
    const option = lexer.word;
    lexer.next();
    if ('content'.startsWith(option) && lexer.take('=')) contents.push(lexer.name);
  }
  const queries = reading(readQueries(lexer), contents);
  queries.root.levels = levelsOf.virtualTable;
  queries.root.hasCondition = true;
  return { ...queries, ...object };
}
