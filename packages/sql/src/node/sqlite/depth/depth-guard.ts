/** Keeps one connection from compiling what would overflow its stack, which ends the process. */
import type { Access } from '../authorizer.ts';
import { codes } from '../driver.ts';
import { checkStatement, DepthCheck, isShallow, storedTooDeep } from './depth-check.ts';
import { foldCase } from './lexer.ts';
import { depthLimits, exceedsStack } from './limits.ts';
import { outlineOf } from './outline.ts';
import { hasDepth, keyOf, type SchemaGraph } from './schema-graph.ts';
import { StackLimit } from './stack-limit.ts';
import { type SchemaReader, StoredSchema } from './stored-schema.ts';

/** So many levels of any kind stay clear of the stack limit. */
const farLevels = 6000;
const passedMax = 256;
const keptLength = 16 * 1024;

export interface GuardedConnection {
  readonly readSchema: SchemaReader;
  /** Changes with the schema. NaN: it is being changed. */
  readonly schemaVersion: () => number;
  readonly stackReserveBytes: number;
}

export class DepthGuard {
  readonly #connection: GuardedConnection;
  readonly #stored: StoredSchema;
  #version = NaN;
  /** SQL that is within the limits under this schema. True: so far that it needs no {@link StackLimit}. */
  readonly #passed = new Map<string, boolean>();
  #isCommitted = false;
  #stackLimit: StackLimit | null = null;
  #skipsViews = false;

  constructor(connection: GuardedConnection) {
    this.#connection = connection;
    this.#stored = new StoredSchema(connection.readSchema);
  }

  /** The current schema. */
  readonly schema = (): StoredSchema => {
    const version = this.#connection.schemaVersion();
    if (version === this.#version) return this.#stored;
    this.#stored.load();
    this.#passed.clear();
    this.#version = version;
    return this.#stored;
  };

  readonly #graph = (): SchemaGraph => this.schema().graph;

  /** Applies a Raft log entry. Nothing in it is refused, because replicas of every release must get the same result. */
  committed<T>(work: () => T): T {
    this.#isCommitted = true;
    try {
      return work();
    } finally {
      this.#isCommitted = false;
      this.#stackLimit = null;
    }
  }

  /**
   * To be called before a user's statement is compiled, or runs and so may be recompiled.
   * @param runs false if it is only compiled, which changes no schema.
   * @throws DepthError
   */
  before(sql: string, runs = true): void {
    const { stackReserveBytes } = this.#connection;
    if (this.#isCommitted && stackReserveBytes === 0) return;
    this.#stackLimit = null;
    if (!this.#check(sql, runs) && stackReserveBytes > 0)
      this.#stackLimit = new StackLimit(stackReserveBytes);
  }

  /** To be called when any statement has ended. */
  after(): void {
    this.#skipsViews = false;
    this.#stackLimit = null;
  }

  /**
   * Part of the authorizer, also for our own statements: some PRAGMAs compile objects that their statement does not name.
   * @returns false to fail the compilation that SQLite has begun by itself.
   * @throws RangeError see {@link StackLimit}
   */
  allows({ action, first }: Access): boolean {
    this.#stackLimit?.check();
    // It compiles every view to count its columns, and ignores errors. SQLite asks about a query before it expands it.
    if (action === codes.SQLITE_PRAGMA && first === 'table_list')
      this.#skipsViews = [...this.#stored.graph.tooDeep.values()].some(exceedsStack);
    return !(this.#skipsViews && action === codes.SQLITE_SELECT);
  }

  /** Why a user may not read this PRAGMA; null if there is no reason. */
  denialOf({ action, first, second }: Access): string | null {
    if (action !== codes.SQLITE_PRAGMA || this.#isCommitted) return null;
    for (const [object, depth] of this.#stored.graph.tooDeep) {
      const isNamed = keyOf(object) === foldCase(second);
      const isCompiled =
        object.type === 'view'
          ? isNamed && /^table_x?info$/.test(first)
          : object.hasGeneratedColumns && first.endsWith('_check') && (isNamed || !/^\D/.test(second));
      if (isCompiled) return storedTooDeep(object, depth).message;
    }
    return null;
  }

  /** @returns whether it cannot reach the stack limit. */
  #check(sql: string, runs: boolean): boolean {
    if (isShallow(sql, this.#graph)) return true;
    const isKept = sql.length <= keptLength;
    if (isKept && this.#passed.has(sql)) this.schema();
    const known = isKept ? this.#passed.get(sql) : undefined;
    if (known !== undefined) return known;
    const outline = outlineOf(sql);
    const isDefinition = outline.action === 'create';
    if (isDefinition && (this.#isCommitted || !runs || !hasDepth(outline))) {
      if (!this.#isCommitted) checkStatement(outline);
      return true;
    }
    if (!this.#isCommitted) {
      const check = new DepthCheck(this.schema);
      check.take(outline);
      check.end();
    }
    if (isDefinition) return true;
    const graph = this.#graph();
    const isFar =
      graph.depthOf(outline).total < farLevels &&
      [...outline.targets, outline.table].every((table) => this.#stored.blockerOf(table) === undefined);
    if (this.#passed.size >= passedMax) this.#passed.clear();
    if (
      isKept &&
      outline.action === 'run' &&
      (!this.#isCommitted || (isFar && graph.deepest.views <= depthLimits.views))
    )
      this.#passed.set(sql, isFar);
    return isFar;
  }
}
