/**
 * Finds every table in the memory of a process, without a list of them that a new table could be missing from.
 *
 * It walks a V8 heap snapshot, which also shows private fields and the variables of closures. A table is a `Map`, a `Set` or an
 * array, and is named after the nearest field or variable that leads to it, such as `Records.#changes`.
 */
import { text } from 'node:stream/consumers';
import { getHeapSnapshot } from 'node:v8';

export interface CensusOptions {
  /** The class whose instances the walk starts from. */
  readonly root: string;
  /** Classes that the walk does not enter. */
  readonly outside: readonly string[];
}

export interface Census {
  /** The entries of the largest table of each name. */
  readonly entries: ReadonlyMap<string, number>;
  /** All their memory together, which also shows a growing string, buffer or linked list. */
  readonly bytes: number;
}

interface SnapshotJson {
  readonly snapshot: {
    readonly meta: {
      readonly node_fields: readonly string[];
      readonly node_types: readonly [readonly string[]];
      readonly edge_types: readonly [readonly string[]];
    };
  };
  readonly nodes: readonly number[];
  /** Three numbers each: type, name or index, and target. */
  readonly edges: readonly number[];
  readonly strings: readonly string[];
}

interface Edge {
  readonly type: string;
  readonly name: string;
  readonly to: number;
}

/** These lead to compiled code and its caches, which grow while the engine optimizes. */
const engineEdges =
  /^(?:map|__proto__|shared|code|feedback_cell|scope_info|initial_map|prototype|extension)$/;
const runtime = [
  'system / NativeContext',
  'process',
  'global',
  'Module',
  'BuiltinModule',
  'ModuleJob',
  'WeakMap',
  'WeakSet',
];
const tables = new Set(['Map', 'Set', 'Array']);
/** Their fields say nothing about the owner. */
const containers = new Set([...tables, 'Object', 'Fifo', 'Promise']);
const slotBytes = 8;
/** A bundle has one scope for all its modules. */
const moduleVariablesMin = 500;

class Heap {
  readonly count: number;
  readonly #json: SnapshotJson;
  readonly #fields: readonly string[];
  readonly #firstEdges: number[] = [0];

  constructor(json: SnapshotJson) {
    this.#json = json;
    this.#fields = json.snapshot.meta.node_fields;
    this.count = json.nodes.length / this.#fields.length;
    for (let node = 0, first = 0; node < this.count; node++)
      this.#firstEdges.push((first += this.#field(node, 'edge_count')));
  }

  type(node: number): string {
    return this.#json.snapshot.meta.node_types[0][this.#field(node, 'type')] ?? '';
  }

  /** Without the digits by which the bundler tells equal names apart. */
  name(node: number): string {
    return (this.#json.strings[this.#field(node, 'name')] ?? '').replace(/^_|\d+$/g, '');
  }

  bytes(node: number): number {
    return this.#field(node, 'self_size');
  }

  edges(node: number): Edge[] {
    const { edges, snapshot, strings } = this.#json;
    const found: Edge[] = [];
    for (let at = this.#firstEdges[node] ?? 0; at < (this.#firstEdges[node + 1] ?? 0); at++) {
      const [kind = 0, name = 0, to = 0] = edges.slice(3 * at, 3 * at + 3);
      const type = snapshot.meta.edge_types[0][kind] ?? '';
      const isIndexed = type === 'element' || type === 'hidden';
      found.push({ type, name: isIndexed ? '' : (strings[name] ?? ''), to: to / this.#fields.length });
    }
    return found.filter(
      ({ type, name }) => type !== 'weak' && !(engineEdges.test(name) && type !== 'context'),
    );
  }

  /** A lower bound, because a snapshot shows references but not small integers. V8 shrinks a hash table that is a quarter full. */
  entries(table: number): number {
    const kind = this.name(table);
    const store = this.edges(table).find(({ name }) => name === (kind === 'Array' ? 'elements' : 'table'));
    if (store === undefined) return 0;
    const references = this.edges(store.to).length / (kind === 'Map' ? 2 : 1);
    const capacity = this.bytes(store.to) / slotBytes / (kind === 'Array' ? 1 : 3.5);
    return Math.ceil(references > 0 ? references : capacity / 4);
  }

  #field(node: number, name: string): number {
    return this.#json.nodes[node * this.#fields.length + this.#fields.indexOf(name)] ?? 0;
  }
}

export async function takeCensus({ root, outside }: CensusOptions): Promise<Census> {
  // Formatting a stack makes V8 index the lines of this bundle. Without that index, Node 20 scans the source once for each function.
  // oxlint-disable-next-line typescript/no-meaningless-void-operator -- the getter formats the stack
  void new Error('index').stack;
  const heap = new Heap(JSON.parse(await text(getHeapSnapshot())) as SnapshotJson);
  const excluded = new Set([...outside, ...runtime]);
  /** The objects found so far, breadth first, with the name of what leads to each. */
  const names = new Map<number, string>();
  for (let node = 0; node < heap.count; node++)
    if (heap.type(node) === 'object' && heap.name(node) === root) names.set(node, root);
  const entries = new Map<string, number>();
  let bytes = 0;
  for (const [node, name] of names) {
    const className = heap.type(node) === 'object' ? heap.name(node) : '';
    if (excluded.has(className) || heap.type(node) === 'code') continue;
    if (tables.has(className)) entries.set(name, Math.max(entries.get(name) ?? 0, heap.entries(node)));
    bytes += heap.bytes(node);
    const edges = heap.edges(node);
    const isModule = heap.name(node) === 'system / Context' && edges.length > moduleVariablesMin;
    for (const edge of edges)
      if (!names.has(edge.to)) names.set(edge.to, nameAfter(isModule ? 'module' : name, className, edge));
  }
  return { entries, bytes };
}

function nameAfter(name: string, className: string, edge: Edge): string {
  if (edge.type === 'context') return `${name.replace(/ .*/, '')} (${edge.name.replace(/\d+$/, '')})`;
  if (edge.type !== 'property' || className === '') return name;
  if (!containers.has(className)) return `${className}.${edge.name}`;
  return className === 'Object' ? `${name}.${edge.name}` : name;
}
