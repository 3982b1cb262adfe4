/** Checks a sequence of statements against the depth limits, each under the schema that the earlier ones leave. */
import { Lexer } from './lexer.ts';
import { DepthError, excessOf } from './limits.ts';
import type { Outline } from './outline.ts';
import { type Depth, Query } from './query-graph.ts';
import { hasDepth, keyOf, SchemaGraph } from './schema-graph.ts';
import type { StoredSchema } from './stored-schema.ts';

const shallowLevels = 900;
const shortLength = 2000;

const isFarFromLimits = ({ total, pushedDown }: Depth): boolean =>
  Math.max(total, pushedDown) < shallowLevels;

/** Without CTEs, SQL has less than a level per character. */
const isShort = (sql: string): boolean =>
  sql.length <= shortLength && !/\b(?:with|create|alter|drop)\b/i.test(sql);

/** The literal rows of an `INSERT` add no depth, whatever their number and their strings. */
function isShortWithoutRows(sql: string): boolean {
  const lexer = new Lexer(sql);
  if (!lexer.take('insert', 'replace')) return false;
  for (let tokens = 0; lexer.word !== 'values'; lexer.next())
    if (lexer.kind === null || ++tokens > shortLength) return false;
  const head = sql.slice(0, -lexer.rest.length);
  lexer.takeLiteralRows();
  return /^(?:$|;|on\b|returning\b)/i.test(lexer.rest) && isShort(`${head} ${lexer.rest}`);
}

/** Whether SQL is far from the limits, without parsing it. */
export const isShallow = (sql: string, graph: () => SchemaGraph): boolean =>
  (isShort(sql) || isShortWithoutRows(sql)) && isFarFromLimits(graph().deepest);

/** For an object beyond the limits that is in the database already. */
export const storedTooDeep = ({ type, name }: Outline, depth: Depth): DepthError =>
  new DepthError(`${type} ${name} is ${excessOf(depth)}: remove it with DROP ${type.toUpperCase()}`);

/** @throws DepthError */
export function checkStatement(outline: Outline, graph = new SchemaGraph()): void {
  const excess = excessOf(graph.depthOf(outline));
  if (excess === null) return;
  for (const [object, depth] of graph.tooDeep)
    if (outline.names.has(keyOf(object))) throw storedTooDeep(object, depth);
  throw new DepthError(`the statement is ${excess}: split it into smaller statements`);
}

export class DepthCheck {
  /** What the statements create and do not drop. */
  readonly created = new Map<string, Outline>();
  hasDropped = false;
  readonly #stored: () => StoredSchema;
  readonly #base: () => SchemaGraph;
  #changed: SchemaGraph | null = null;

  /** Both are read only if a statement depends on them. @param base the schema before the first statement. */
  constructor(stored: () => StoredSchema, base = (): SchemaGraph => stored().graph) {
    this.#stored = stored;
    this.#base = base;
  }

  readonly graph = (): SchemaGraph => this.#changed ?? this.#base();

  /** @throws DepthError */
  take(outline: Outline): void {
    const { action } = outline;
    if (action === 'create') return hasDepth(outline) ? this.#add(outline) : checkStatement(outline);
    this.end();
    if (action === 'drop') return this.#drop(outline);
    const graph = this.graph();
    if (action === 'rewrite') for (const [object, depth] of graph.tooDeep) throw storedTooDeep(object, depth);
    checkStatement(outline, graph);
    for (const table of outline.targets) this.#checkBlocker(this.#stored().blockerOf(table));
    if (outline.hasGeneratedColumns) this.#extend(outline);
    else if (outline.table !== outline.name) this.#rename(outline);
  }

  /** Checks the schema that the statements leave. A new object can deepen older ones, which may have named it in advance. @throws DepthError */
  end(): void {
    for (const [object, depth] of this.#changed?.tooDeep ?? [])
      if (!this.#base().tooDeep.has(object))
        throw new DepthError(`${object.type} ${object.name} would be ${excessOf(depth)}`);
  }

  #add(object: Outline): void {
    if (object.type === 'trigger')
      for (const table of object.targets) this.#checkBlocker(this.#stored().blockerOf(table));
    this.#changing().add(object);
    this.created.set(keyOf(object), object);
  }

  /** Views may continue to use either name. */
  #rename({ name, table }: Outline): void {
    const graph = this.graph();
    const known = new Set(graph.definitionsOf(table).map(({ root }) => root));
    for (const old of graph.definitionsOf(name)) if (!known.has(old.root)) this.#add({ ...old, name: table });
  }

  /** A new generated column may use the deepest one so far. */
  #extend(outline: Outline): void {
    const root = new Query();
    root.resultHeight = this.graph().depthOf(outline).column;
    this.#changing().remove(outline.name);
    this.#add({ ...outline, root, names: new Set() });
  }

  #drop(outline: Outline): void {
    const key = keyOf(outline);
    // It runs the foreign key actions of other tables, but not its own triggers.
    const blocker = outline.type === 'table' ? this.#stored().blockerOf(key) : undefined;
    if (blocker?.table !== key) this.#checkBlocker(blocker);
    const [only, ...others] = this.graph().definitionsOf(key);
    if (only?.type !== outline.type || others.length > 0) return;
    this.#changing().remove(key);
    this.created.delete(key);
    this.hasDropped = true;
  }

  #checkBlocker(blocker: Outline | undefined): void {
    const depth = blocker && this.graph().tooDeep.get(blocker);
    if (blocker !== undefined && depth !== undefined) throw storedTooDeep(blocker, depth);
  }

  #changing(): SchemaGraph {
    return (this.#changed ??= this.#base().copy());
  }
}
