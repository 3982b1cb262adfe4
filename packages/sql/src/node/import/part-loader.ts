/** Loads the parts of an import. Each is one write, which also records it as done. */
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError, describeError } from '@cluster/core';
import { initialCounters, packScript, type PragmaStep, readOutcome, scriptSql } from '../../script.ts';
import { succeeded } from '../clients/sqlite-error.ts';
import type { InputKind } from './import-errors.ts';
import { type ImportPart, joined, keysOff } from './import-parts.ts';
import { foreignKeyWarnings } from './import-warnings.ts';
import { type Querying, whenUpToDate } from './migrate.ts';
import { type NextPart, type Partitioner, progressTable as table, Resumption } from './resume.ts';
import type { ScriptStatement } from './script-reader.ts';

/** The progress of an import. */
export interface ImportProgress {
  /** Number of statements of the script that are done. */
  readonly statements: number;
  /** Length of the script up to there. */
  readonly characters: number;
}

/** The result of an import. */
export interface ImportResult extends ImportProgress {
  /** Problems of the imported data, such as violated foreign keys, or a table that rejects writes. Missing if there are none. */
  readonly warnings?: readonly string[];
}

/** Options of an import. */
export interface ImportOptions {
  /** Called after each chunk of the script, a few hundred kilobytes. */
  readonly onProgress?: (progress: ImportProgress) => void;
  /** Whether foreign keys are enforced unless the script turns them off, as in 0.3. Default false, as in `sqlite3`. */
  readonly foreignKeys?: boolean;
}

const attemptsMax = 5;
const pauseMs = 500;
const excerptLength = 60;

export class PartLoader {
  readonly #cluster: Querying;
  readonly #kind: InputKind;
  readonly #onProgress: ImportOptions['onProgress'];
  /** The digest of the first part. */
  #id = '';
  #statements = 0;
  #characters = 0;
  #mayViolateKeys = false;

  constructor(cluster: Querying, kind: InputKind, { onProgress }: ImportOptions) {
    this.#cluster = cluster;
    this.#kind = kind;
    this.#onProgress = onProgress;
  }

  /** Passes the text on, and counts it for the progress. */
  async *counted(text: AsyncIterable<string>): AsyncGenerator<string> {
    for await (const piece of text) {
      this.#characters += piece.length;
      yield piece;
    }
  }

  /** Loads what an earlier call has not. @returns the partitioner whose parts were loaded; see `resume.ts`. */
  async load<Piece, Used extends Partitioner<Piece>>(
    input: AsyncIterable<Piece>,
    partitioners: readonly Used[],
  ): Promise<Used> {
    const unfinished = new Map<string, readonly string[]>();
    for (const id of await this.#recorded(`SELECT DISTINCT script FROM ${table}`))
      unfinished.set(id, await this.#loaded(id));
    const resumption = new Resumption(partitioners, unfinished);
    const loadAll = async (parts: readonly NextPart[]): Promise<void> => {
      this.#id = resumption.id;
      this.#mayViolateKeys ||= resumption.skipped > 0;
      this.#advance(resumption.skipped);
      for (const part of parts) {
        await this.#load(part);
        this.#advance(part.statements);
      }
    };
    for await (const piece of input) await loadAll(resumption.add(piece));
    await loadAll(resumption.end());
    return resumption.partitioner as Used;
  }

  /** Sets the fields of the database header. */
  async setHeader(steps: readonly PragmaStep[]): Promise<void> {
    if (steps.length === 0) return;
    const params = [packScript({ steps, counters: initialCounters, foreignKeys: 'on' })];
    const outcome = readOutcome(
      await whenUpToDate(() => this.#cluster.query(scriptSql('write'), { params })),
    );
    for (const result of outcome.results) succeeded(result);
  }

  /** Checks the imported data, and forgets the parts. That comes last: a later call would import everything again. */
  async end(statements: number, checks: AsyncIterable<string> | Iterable<string>): Promise<ImportResult> {
    const cluster = this.#cluster;
    const warnings = statements === 0 ? ['The script has no statements.'] : [];
    for (const check of this.#mayViolateKeys ? [checks, foreignKeyWarnings(cluster)] : [checks]) {
      try {
        for await (const warning of check) warnings.push(warning);
      } catch (error) {
        if (!ClusterError.is(error)) throw error;
        warnings.push(
          `The import is complete, but checking its schema or foreign keys failed: ${describeError(error)}`,
        );
      }
    }
    if (this.#id !== '') {
      await cluster.query(`DELETE FROM ${table} WHERE script = ?`, { params: [this.#id] });
      const [count] = await this.#recorded(`SELECT count(*) FROM ${table}`);
      if (count === '0') await cluster.query(`DROP TABLE ${table}`);
    }
    return { statements, characters: this.#characters, ...(warnings.length > 0 && { warnings }) };
  }

  #advance(statements: number): void {
    if (statements <= this.#statements) return;
    this.#statements = statements;
    this.#onProgress?.({ statements, characters: this.#characters });
  }

  async #load(part: NextPart): Promise<void> {
    const { sql, params, settings, number, digest } = part;
    const mark = `CREATE TABLE IF NOT EXISTS ${table} (script TEXT, part INTEGER, digest TEXT, PRIMARY KEY (script, part)); INSERT INTO ${table} VALUES ('${this.#id}', ${number}, '${digest}')`;
    const text = `${settings}${mark};\n${sql}`;
    this.#mayViolateKeys ||= settings.includes(keysOff);
    for (let attempt = 1; ; attempt++) {
      try {
        await whenUpToDate(() => this.#cluster.query(text, { params }));
        return;
      } catch (error) {
        // The response to an earlier attempt was lost, or another call loads the same script.
        if ((await this.#loaded(this.#id).catch(() => []))[number] === digest) return;
        const mayRetry = ClusterError.is(error) && error.retry !== 'useless' && attempt < attemptsMax;
        if (!mayRetry) throw this.#failedAt(error, await this.#culprits(part, mark, error));
        await sleep(pauseMs * attempt);
      }
    }
  }

  /**
   * Narrows a failed part down to one statement, by bisection. Each probe inserts the part's mark twice, so it fails and changes nothing.
   * @returns all statements of the part, if no single one is at fault.
   */
  async #culprits(
    { sources, settings }: ImportPart,
    mark: string,
    error: unknown,
  ): Promise<readonly ScriptStatement[]> {
    if (sources.length === 1 || !ClusterError.is(error) || error.fault !== 'caller') return sources;
    let [passes, fails] = [0, sources.length + 1];
    while (fails - passes > 1) {
      const count = (passes + fails) >> 1;
      const probe = `${settings}${mark};\n${joined(sources.slice(0, count))}\n;${mark}`;
      const outcome: unknown = await this.#cluster.query(probe).catch((cause: unknown) => cause);
      if (!ClusterError.is(outcome) || outcome.fault !== 'caller') return sources;
      if (outcome.message === error.message) fails = count;
      else passes = count;
    }
    return passes === sources.length ? sources : sources.slice(passes, fails);
  }

  #loaded(id: string): Promise<readonly string[]> {
    return this.#recorded(`SELECT digest FROM ${table} WHERE script = ? ORDER BY part`, id);
  }

  /** The first column of a query on the progress table. */
  async #recorded(select: string, ...params: readonly string[]): Promise<readonly string[]> {
    try {
      const { rows } = await this.#cluster.query(select, { params, consistency: 'linearizable' });
      return rows.map(([value]) => String(value));
    } catch (error) {
      // There is no table, because nothing was loaded.
      if (ClusterError.is(error) && error.code === 'SQL_REJECTED') return [];
      throw error;
    }
  }

  #failedAt(error: unknown, culprits: readonly ScriptStatement[]): unknown {
    if (!ClusterError.is(error)) return error;
    const [kind, statements] = [this.#kind, this.#statements];
    const { code, fault, message, retry } = error;
    const [first, last] = [culprits[0], culprits.at(-1)] as [ScriptStatement, ScriptStatement];
    const excerpt = first.sql.length > excerptLength ? `${first.sql.slice(0, excerptLength)}…` : first.sql;
    const where =
      first === last
        ? `Line ${first.line} of the ${kind}${kind === 'script' ? ` (${excerpt})` : ''}`
        : `Lines ${first.line} to ${last.line} of the ${kind}`;
    const done =
      kind === 'script'
        ? `The first ${statements} statements`
        : `The first ${Math.max(0, statements - 1)} rows`;
    const looksLikeCsv =
      statements === 0 && /^"?\w+"?(?: \w+)*[,\t]/.test(first.sql) && code === 'SQL_NOT_ALLOWED';
    return new ClusterError({
      code,
      fault,
      message: `${where}: ${message}`,
      advice: looksLikeCsv
        ? 'If the input is CSV, pass `--table` to `cluster import`, or call importCsv().'
        : `${done} are imported. ${error.advice} Call it again with the same ${kind} to resume.`,
      stateChanged: statements > 0,
      retry,
      cause: error,
    });
  }
}
