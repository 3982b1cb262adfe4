/**
 * Ties the progress of an import to its data. Digests prove only that the input is the same. Between two calls, a user may also have
 * emptied the table, or changed the input so that it looks like a new import.
 *
 * So each part records how many rows its tables must have, and a resumed import compares these counts and a sample of the skipped rows with
 * the tables. Both follow from the input, so the check also works for the imports of earlier releases, which recorded no counts. A delete
 * trigger would be exact, but an abandoned import would leave it in the user's schema.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError } from '@cluster/core';
import { Footprint, type TableFootprint, type Tables } from './footprint.ts';
import { invalidInput, restartChoices, reworded } from './import-errors.ts';
import type { ImportPart } from './import-parts.ts';
import { LoadedRows } from './loaded-rows.ts';
import type { Querying } from './migrate.ts';
import { countsRecord, ProgressStore, type UnfinishedImport } from './progress-store.ts';
import type { NextPart } from './resume.ts';

export interface GuardOptions {
  /** The user's decision about an unfinished import. */
  readonly choice: 'resume' | 'restart' | undefined;
  /** Whether the first part names all tables of the input. */
  readonly hasOneTable: boolean;
  readonly warn: (warning: string) => void;
}

/** An import that loads no part for so long is taken as interrupted. */
const activity = { polls: 8, pollMs: 250 };
/** Counting scans the table. So after this many parts it is done only at this interval. */
const countEveryParts = 32;
const resumeChoice = "To load only the rest, pass `--resume` (`unfinished: 'resume'`).";

export class ResumeGuard {
  /** The records of earlier calls that still count. */
  readonly unfinished: Set<UnfinishedImport>;
  readonly #cluster: Querying;
  readonly #store: ProgressStore;
  readonly #options: GuardOptions;
  /** The records to remove before the next write. */
  readonly #obsolete: UnfinishedImport[] = [];
  /** The tables so far, and whether each has had a sample to compare with other imports. */
  readonly #seen = new Map<string, boolean>();
  readonly #unrecorded = new Map<string, TableFootprint>();
  #footprint = new Footprint();

  constructor(cluster: Querying, unfinished: readonly UnfinishedImport[], options: GuardOptions) {
    this.#cluster = cluster;
    this.#store = new ProgressStore(cluster);
    this.unfinished = new Set(unfinished);
    this.#options = options;
  }

  find(id: string): UnfinishedImport | undefined {
    return [...this.unfinished].find((one) => one.id === id);
  }

  /** The import that an input with this first part continues; null if it starts from the beginning. */
  async continued(id: string, first: ImportPart): Promise<UnfinishedImport | null> {
    const { choice, hasOneTable, warn } = this.#options;
    const earlier = this.find(id);
    if (earlier === undefined || choice === 'resume') return earlier ?? null;
    if (choice !== 'restart') {
      const own = new Footprint().add(first);
      const tables = earlier.tables.size === 0 && hasOneTable ? own : earlier.tables;
      if (!(await this.#isCleared(tables, own).catch(unverified))) return earlier;
      warn('The rows of an earlier, unfinished import were gone, so this one started from the beginning.');
    }
    this.#discard(earlier);
    return null;
  }

  /** @param skipped the footprint of the parts that are loaded already. @throws ClusterError `SQL_ARGUMENT_INVALID` if rows are missing */
  async resume(id: string, skipped: Footprint): Promise<void> {
    this.#footprint = skipped;
    for (const [name, table] of skipped.tables) {
      Object.assign(table, this.find(id)?.tables.get(name));
      this.#seen.set(name, true);
      this.#unrecorded.set(name, table);
      if (this.#options.choice === 'resume') continue;
      const loss = await this.#rows(name).loss(table).catch(unverified);
      if (loss !== null)
        throw invalidInput(
          `The unfinished import cannot resume: ${loss}.`,
          `${resumeChoice} ${restartChoices}`,
        );
    }
  }

  /**
   * Prepares the write of a part.
   * @param isOnly whether the input has no other part. Counting a large table would then cost more than the import.
   * @returns the SQL that records its row counts.
   * @throws ClusterError `SQL_ARGUMENT_INVALID` if it may repeat the rows of another unfinished import
   */
  async admit(id: string, part: NextPart, isOnly: boolean): Promise<string> {
    for (const [name, table] of this.#footprint.add(part)) {
      this.#unrecorded.set(name, table);
      const [hadSample, hasSample] = [this.#seen.get(name), table.samples.length > 0];
      if (hadSample === true || hadSample === hasSample) continue;
      this.#seen.set(name, hasSample);
      for (const other of this.unfinished) if (other.id !== id) await this.#checkOther(other, name, table);
      if (hadSample !== undefined || isOnly || !table.onlyAppends) continue;
      table.before = await this.#countIfPossible(name);
      table.rows = (table.rows ?? 0) + (table.before ?? 0);
    }
    for (const obsolete of this.#obsolete.splice(0))
      await this.#store.forget(obsolete, this.#options.choice === 'restart' ? null : obsolete.digests.length);
    const record = countsRecord(id, this.#unrecorded, part.statements);
    this.#unrecorded.clear();
    return record;
  }

  /** After a part is loaded, records the row counts that do not follow from its text. */
  async recount(id: string, { number, statements }: NextPart): Promise<void> {
    if (number > countEveryParts && number % countEveryParts !== 0) return;
    const tables = new Map([...this.#footprint.tables].filter(([, { needsCount }]) => needsCount));
    for (const [name, table] of tables) {
      table.rows = (await this.#countIfPossible(name)) ?? table.rows;
      table.needsCount = false;
      this.#unrecorded.set(name, table);
    }
    // If this write fails, the next part records them.
    if (tables.size > 0)
      await this.#cluster.query(countsRecord(id, tables, statements)).catch(() => undefined);
  }

  /** Another import into the same table is this one with other options or an edited first part, or is unrelated. Only the rows can tell. */
  async #checkOther(other: UnfinishedImport, name: string, table: TableFootprint): Promise<void> {
    const { choice } = this.#options;
    const recorded = other.tables.get(name);
    if (recorded === undefined && other.tables.size > 0) return;
    const rows = this.#rows(name);
    if (recorded !== undefined && (await this.#isCleared(other.tables, this.#footprint.tables)))
      return this.#discard(other);
    if (table.replacesRows || ((await rows.count()) ?? 0) === 0) return;
    const overlap = await rows.overlap(table.samples);
    if (recorded === undefined && overlap === null) return;
    const isRepeat = overlap === 'rows' || (overlap === 'keys' && recorded !== undefined);
    if (choice === 'restart') {
      if (recorded !== undefined && !(await this.#isRunning(other))) this.#discard(other);
    } else if (isRepeat)
      throw invalidInput(
        `The table ${name} already has rows of this input, from an unfinished import whose input or options were different.`,
        `To resume that import, pass its input and options. ${restartChoices}`,
      );
    else if (choice === undefined && recorded !== undefined && !(await this.#isRunning(other)))
      throw invalidInput(
        `The table ${name} has rows of an unfinished import whose input or options were different, and may have had the same data.`,
        `To resume that import, pass its input and options. If this is other data, pass \`--resume\` (\`unfinished: 'resume'\`). ${restartChoices}`,
      );
  }

  /** Files may be imported into one table concurrently. */
  async #isRunning({ id, digests }: UnfinishedImport): Promise<boolean> {
    for (let poll = 0; poll < activity.polls; poll++) {
      if ((await this.#store.digests(id)).length !== digests.length) return true;
      await sleep(activity.pollMs);
    }
    return false;
  }

  /** Whether the import has left something, and all of that is gone. */
  async #isCleared(tables: UnfinishedImport['tables'], own: Tables): Promise<boolean> {
    let hasLoss = false;
    for (const [name, counts] of tables) {
      const rows = this.#rows(name);
      if (!(await rows.isCleared(counts, own.get(name)?.samples))) return false;
      hasLoss ||= counts.rows !== null && ((await rows.count()) ?? -1) < counts.rows;
    }
    return hasLoss;
  }

  #discard(record: UnfinishedImport): void {
    this.unfinished.delete(record);
    this.#obsolete.push(record);
  }

  /** A table that is too large to count within the query timeout can still be imported into. */
  #countIfPossible(name: string): Promise<number | null> {
    return this.#rows(name)
      .count()
      .catch(() => null);
  }

  #rows(name: string): LoadedRows {
    return new LoadedRows(this.#cluster, name);
  }
}

function unverified(error: unknown): never {
  if (!ClusterError.is(error)) throw error;
  throw reworded(error, {
    message: `Cannot check that the rows of the unfinished import are still there: ${error.message}`,
    advice: `${error.advice} ${resumeChoice}`,
  });
}
