/** Reads the schema of a database into a graph, without compiling any of it. */
import type { DatabaseFile } from '../driver.ts';
import { type Outline, outlineOf } from './outline.ts';
import { hasDepth, SchemaGraph } from './schema-graph.ts';

/** Leaves out most ordinary tables: a generated column needs the word `AS`. */
const mayHaveDepth = `type IN ('view', 'trigger') OR type = 'table' AND (rootpage = 0 OR lower(sql) GLOB '*as[^a-z0-9_]*')`;

/** Returns the SQL of the schema objects that meet a condition. */
export type SchemaReader = (condition: string) => readonly string[];

export const schemaReaderOf =
  (file: DatabaseFile, table = 'main.sqlite_schema'): SchemaReader =>
  (condition) =>
    file
      .prepare(`SELECT sql FROM ${table} WHERE ${condition}`)
      .all()
      .map(([sql]) => String(sql));

export class StoredSchema {
  graph = new SchemaGraph();
  readonly #read: SchemaReader;
  #objects: { readonly sql: string; readonly outline: Outline }[] = [];
  #blocked: ReadonlyMap<string, Outline> = new Map();

  constructor(read: SchemaReader) {
    this.#read = read;
  }

  /** Parses only what has changed. */
  load(): this {
    const texts = this.#read(mayHaveDepth);
    const isExtended = this.#objects.every(({ sql }, at) => sql === texts[at]);
    const parsed = new Map(isExtended ? [] : this.#objects.map(({ sql, outline }) => [sql, outline]));
    if (!isExtended) [this.graph, this.#objects] = [new SchemaGraph(), []];
    for (const sql of texts.slice(this.#objects.length)) {
      const outline = parsed.get(sql) ?? outlineOf(sql);
      this.#objects.push({ sql, outline });
      if (hasDepth(outline)) this.graph.add(outline);
    }
    this.#blocked = this.#findBlocked();
    return this;
  }

  /** The trigger or table beyond the limits that a write to this table may reach, through triggers and foreign keys. */
  blockerOf(table: string): Outline | undefined {
    return this.#blocked.get(table);
  }

  #findBlocked(): ReadonlyMap<string, Outline> {
    const blocked = new Map<string, Outline>();
    for (const object of this.graph.tooDeep.keys())
      if (object.type !== 'view') blocked.set(object.table, object);
    if (blocked.size === 0) return blocked;
    const causes = new Map<string, Set<string>>();
    const link = (cause: string, table: string): void =>
      void causes.set(table, (causes.get(table) ?? new Set()).add(cause));
    for (const { table, targets, parents } of this.#read("type IN ('table', 'trigger')").map(outlineOf)) {
      for (const target of targets) link(table, target);
      for (const parent of parents) link(parent, table);
    }
    for (const [table, blocker] of blocked)
      for (const cause of causes.get(table) ?? []) if (!blocked.has(cause)) blocked.set(cause, blocker);
    return blocked;
  }
}

/** For a file that is opened without a `Connection`. */
export const storedSchemaOf = (file: DatabaseFile): StoredSchema =>
  new StoredSchema(schemaReaderOf(file)).load();
