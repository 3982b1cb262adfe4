/** The depths of the views, triggers and tables of a schema. */
import { excessOf } from './limits.ts';
import type { Outline } from './outline.ts';
import { deeper, type Depth, levelsOf, measure, noDepth, type Query, stacked } from './query-graph.ts';

const triggerChain: Depth = { ...noDepth, queries: levelsOf.triggerChain, total: levelsOf.triggerChain };

/** Whether SQLite compiles anything where the object is used. An ordinary table is not in the graph. */
export const hasDepth = ({ type, names, hasGeneratedColumns }: Outline): boolean =>
  type !== 'table' || hasGeneratedColumns || names.size > 0;

/** Triggers have names of their own. */
export const keyOf = ({ type, name }: Outline): string => (type === 'trigger' ? `\0${name}` : name);

export class SchemaGraph {
  /** A name has several definitions if it is also temporary, or if it is not known which one takes effect. */
  #objects = new Map<string, readonly Outline[]>();
  /** The names on which a measured object may depend. */
  #used = new Set<string>();
  #depths = new WeakMap<Query, Depth>();
  /** Null: all of them. */
  #unmeasured: Outline[] | null = null;
  #tooDeep = new Map<Outline, Depth>();
  #deepest = noDepth;

  /** A graph that can be changed without affecting this one. */
  copy(): SchemaGraph {
    this.#measureObjects();
    const copy = new SchemaGraph();
    copy.#objects = new Map(this.#objects);
    copy.#used = new Set(this.#used);
    copy.#tooDeep = new Map(this.#tooDeep);
    // Either graph replaces it before the depth of one of its objects changes.
    copy.#depths = this.#depths;
    copy.#deepest = this.#deepest;
    copy.#unmeasured = [];
    return copy;
  }

  get tooDeep(): ReadonlyMap<Outline, Depth> {
    this.#measureObjects();
    return this.#tooDeep;
  }

  /** No object is deeper, apart from the triggers that lead to it. */
  get deepest(): Depth {
    this.#measureObjects();
    return this.#deepest;
  }

  definitionsOf(key: string): readonly Outline[] {
    return this.#objects.get(key) ?? [];
  }

  /** What follows the name in the definitions of a view. */
  readonly viewsNamed = (name: string): readonly string[] =>
    this.definitionsOf(name).flatMap(({ type, body = '' }) => (type === 'view' ? body : []));

  add(object: Outline): void {
    const key = keyOf(object);
    this.#objects.set(key, [...this.definitionsOf(key), object]);
    // Another graph may have measured it.
    if (this.#used.has(key) || this.#depths.has(object.root)) this.#unmeasured = null;
    this.#unmeasured?.push(object);
  }

  remove(key: string): void {
    if (!this.#objects.delete(key)) return;
    if (this.#used.has(key) || this.#tooDeep.size > 0 || this.#unmeasured?.length !== 0)
      this.#unmeasured = null;
  }

  /** The depth of a statement, without its triggers. */
  depthOf({ root }: Outline): Depth {
    this.#measureObjects();
    this.#measure([root]);
    return this.#depths.get(root) ?? noDepth;
  }

  #measure(roots: readonly Query[]): void {
    measure(roots, (name) => this.definitionsOf(name).map(({ root }) => root), this.#depths);
  }

  #measureObjects(): void {
    if (this.#unmeasured?.length === 0) return;
    if (this.#unmeasured === null)
      [this.#depths, this.#used, this.#tooDeep, this.#deepest] = [
        new WeakMap(),
        new Set(),
        new Map(),
        noDepth,
      ];
    const objects = this.#unmeasured ?? [...this.#objects.values()].flat();
    this.#unmeasured = [];
    // `ALTER TABLE` also compiles the CTEs that are not used.
    const queriesOf = ({ root, commonTables }: Outline): readonly Query[] => [root, ...commonTables];
    this.#measure(objects.flatMap(queriesOf));
    for (const object of objects) {
      for (const name of object.names) this.#used.add(name);
      const own = queriesOf(object).reduce(
        (max, query) => deeper(max, this.#depths.get(query) ?? noDepth),
        noDepth,
      );
      this.#deepest = deeper(this.#deepest, own);
      const depth = object.type === 'view' ? own : stacked(own, triggerChain);
      if (excessOf(depth) !== null) this.#tooDeep.set(object, depth);
    }
  }
}
