/** Refuses a write that is nested too deeply, before it is in the Raft log. */
import type { Clock, ClusterError } from '@cluster/core';
import { errorOf } from '../../errors.ts';
import type { ViewsNamed } from '../../group-order.ts';
import type { Script, SqlStep, Step } from '../../script.ts';
import { isSchemaChange, parseStatements, type Statement } from '../../statements.ts';
import { DepthCheck, isShallow } from '../sqlite/depth/depth-check.ts';
import { DepthError } from '../sqlite/depth/limits.ts';
import { type Outline, outlineOf } from '../sqlite/depth/outline.ts';
import { keyOf, type SchemaGraph } from '../sqlite/depth/schema-graph.ts';
import { schemaReaderOf, StoredSchema } from '../sqlite/depth/stored-schema.ts';
import { DatabaseFile } from '../sqlite/driver.ts';

/** An admitted definition that has not reached the schema by then is taken to have failed. */
const inFlightMs = 30_000;
const passedMax = 256;
const keptLength = 16 * 1024;

/** Whether the write may define an object that reads another. */
export const mayExtendChain = ({ steps }: Pick<Script, 'steps'>): boolean =>
  steps.some(
    (step) => step.kind === 'sql' && /\bcreate\b\s*(?:(?:view|trigger|virtual)\b|\/\*|--)/i.test(step.sql),
  );

function statementsOf(step: Step): readonly Statement[] {
  try {
    return step.kind === 'sql' ? parseStatements(step.sql) : [];
  } catch {
    // The step fails in the same way when it is applied, before SQLite sees it.
    return [];
  }
}

interface InFlight {
  readonly object: Outline;
  /** The stored definitions of its name when it was admitted. */
  readonly replaces: readonly Outline[];
  readonly untilMs: number;
}

/** `ALTER TABLE` does not state the resulting definition, so any change of a table counts. */
const isApplied = ({ object, replaces }: InFlight, graph: SchemaGraph): boolean =>
  graph
    .definitionsOf(keyOf(object))
    .some((stored) => !replaces.includes(stored) && (object.type === 'table' || stored.body === object.body));

export class DepthAdmission {
  readonly #clock: Pick<Clock, 'nowMs'>;
  readonly #isOpen: () => boolean;
  readonly #stored: StoredSchema;
  /** The stored schema with the definitions in flight, so that concurrent writes cannot build a chain either. Null: it is outdated. */
  #graph: SchemaGraph | null = null;
  #isRead = false;
  /** SQL that is within the limits under that graph. */
  readonly #passed = new Set<string>();
  readonly #inFlight = new Map<string, InFlight>();

  constructor(clock: Pick<Clock, 'nowMs'>, path: string, isOpen: () => boolean) {
    this.#clock = clock;
    this.#isOpen = isOpen;
    // The connection of short reads cannot load long definitions. This one never waits for a lock.
    this.#stored = new StoredSchema((condition) => {
      const file = new DatabaseFile(path, { readOnly: true });
      try {
        file.skipDefinitions();
        return schemaReaderOf(file)(condition);
      } finally {
        file.close();
      }
    });
  }

  schemaChanged(): void {
    this.#graph = null;
  }

  /** Includes the views in flight. */
  readonly viewsNamed: ViewsNamed = (name) => this.#currentGraph().viewsNamed(name);

  /** The error `SQL_REJECTED`; null if the write is within the limits. */
  refusalOf({ steps }: Script): ClusterError | null {
    if (!this.#isRead || this.#hasExpired()) this.#graph = null;
    if (steps.every((step) => step.kind !== 'sql' || this.#isKnown(step.sql))) return null;
    // A rollback to a savepoint can bring a dropped object back.
    const mayUndo = steps.some(({ kind }) => kind === 'rollback');
    const check = new DepthCheck(() => (this.#currentGraph(), this.#stored), this.#currentGraph);
    try {
      for (const { sql } of steps.flatMap(statementsOf)) {
        const outline = isShallow(sql, check.graph) ? null : outlineOf(sql);
        if (outline !== null && !(mayUndo && outline.action === 'drop')) check.take(outline);
      }
      check.end();
    } catch (error) {
      if (error instanceof DepthError) return errorOf({ ok: false, error: error.message });
      throw error;
    }
    for (const [key, object] of check.created) {
      this.#passed.clear();
      // Several definitions of one name may be in flight.
      const id = `${key}\0${object.body ?? ''}`;
      const replaces = this.#stored.graph.definitionsOf(key);
      this.#inFlight.delete(id);
      this.#inFlight.set(id, { object, replaces, untilMs: this.#clock.nowMs() + inFlightMs });
    }
    if (check.created.size > 0) this.#graph = check.hasDropped ? null : check.graph();
    for (const step of steps)
      if (step.kind === 'sql' && !check.hasDropped && check.created.size === 0) this.#remember(step);
    return null;
  }

  #isKnown(sql: string): boolean {
    return (
      isShallow(sql, this.#currentGraph) ||
      (this.#graph !== null && sql.length <= keptLength && this.#passed.has(sql))
    );
  }

  #remember(step: SqlStep): void {
    if (step.sql.length > keptLength || statementsOf(step).some(isSchemaChange)) return;
    if (this.#passed.size >= passedMax) this.#passed.clear();
    this.#passed.add(step.sql);
  }

  #load(): boolean {
    try {
      this.#stored.load();
      return true;
    } catch {
      // A locked file, or a lack of file descriptors, must not block writes. The last known schema counts meanwhile.
      return false;
    }
  }

  #hasExpired(): boolean {
    for (const { untilMs } of this.#inFlight.values()) return untilMs <= this.#clock.nowMs();
    return false;
  }

  readonly #currentGraph = (): SchemaGraph => {
    if (this.#graph !== null) return this.#graph;
    this.#passed.clear();
    this.#isRead = this.#isOpen() && this.#load();
    const { graph } = this.#stored;
    const nowMs = this.#clock.nowMs();
    for (const [id, definition] of this.#inFlight)
      if (definition.untilMs <= nowMs || isApplied(definition, graph)) this.#inFlight.delete(id);
    this.#graph = this.#inFlight.size === 0 ? graph : graph.copy();
    for (const { object } of this.#inFlight.values())
      if (!graph.definitionsOf(keyOf(object)).some(({ body }) => body === object.body))
        this.#graph.add(object);
    return this.#graph;
  };
}
