/** Imports a SQL script into the cluster, such as the dump of a SQLite database. */
import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError } from '@cluster/core';
import { calls } from '../../arguments.ts';
import { initialCounters, packScript, type PragmaStep, readOutcome, scriptSql } from '../../script.ts';
import { succeeded } from '../clients/sqlite-error.ts';
import { type ImportPart, ImportParts, joined, type ScriptStatement } from './import-parts.ts';
import { textOf } from './import-text.ts';
import { type Querying, whenUpToDate } from './migrate.ts';

/** The progress of an import. */
export interface ImportProgress {
  /** Number of statements of the script that are done. */
  readonly statements: number;
  /** Length of the script up to there. */
  readonly characters: number;
}

/** Options of an import. */
export interface ImportOptions {
  /** Called after each chunk of the script, a few hundred kilobytes. */
  readonly onProgress?: (progress: ImportProgress) => void;
}

/** Remembers which parts are done, in the same transaction as the part. */
const table = 'sql_imports';
const attemptsMax = 5;
const pauseMs = 500;
const excerptLength = 60;

/**
 * Loads a script as `sqlite3` would, such as the output of its `.dump` or of `dumpSqlite()`. It takes a string or a stream, and holds only a chunk in memory. After an
 * error or a crash, call it again with the same script to resume.
 * @param cluster a manager or a client
 * @throws ClusterError the error of the database for a statement; its message names the line.
 */
export async function importSql(
  cluster: Querying,
  script: string | AsyncIterable<string | Uint8Array>,
  options: ImportOptions = {},
): Promise<ImportProgress> {
  calls.check('importSql', { manager: cluster, script }, options);
  const progress = { statements: 0, characters: 0 };
  const import_ = new Import(cluster);
  const parts = new ImportParts();
  let characters = 0;
  const load = async (complete: readonly ImportPart[]): Promise<void> => {
    for (const part of complete) {
      await import_.load(part, progress);
      Object.assign(progress, { statements: part.statements, characters });
      options.onProgress?.({ ...progress });
    }
  };
  for await (const text of textOf(script)) {
    characters += text.length;
    await load(parts.add(text));
  }
  await load(parts.end());
  await import_.end(Array.from(parts.header, ([name, value]) => ({ kind: 'pragma', name, value })));
  return { statements: parts.statements, characters };
}

class Import {
  readonly #cluster: Querying;
  /** The digest of the first part. */
  #id = '';
  #number = 0;
  /** Digests of the parts that an earlier call has loaded. */
  #done: readonly string[] = [];

  constructor(cluster: Querying) {
    this.#cluster = cluster;
  }

  async load(part: ImportPart, before: ImportProgress): Promise<void> {
    const { sql, params, settings } = part;
    const digest = createHash('sha256').update(sql).digest('hex');
    if (this.#id === '') {
      this.#id = digest;
      this.#done = await this.#loaded();
    }
    const number = this.#number++;
    const known = this.#done[number];
    if (known === digest) return;
    if (known !== undefined) throw changed(before);
    const mark = `CREATE TABLE IF NOT EXISTS ${table} (script TEXT, part INTEGER, digest TEXT, PRIMARY KEY (script, part)); INSERT INTO ${table} VALUES ('${this.#id}', ${number}, '${digest}')`;
    const text = `${settings}${mark};\n${sql}`;
    for (let attempt = 1; ; attempt++) {
      try {
        await whenUpToDate(() => this.#cluster.query(text, { params }));
        return;
      } catch (error) {
        // The answer of an earlier attempt was lost, or another call loads the same script.
        if ((await this.#loaded().catch(() => []))[number] === digest) return;
        const mayRepeat = ClusterError.is(error) && error.retry !== 'useless' && attempt < attemptsMax;
        if (!mayRepeat) throw failedAt(error, await this.#culprits(part, mark, error), before);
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

  /** Sets the fields of the database header, and forgets the parts. */
  async end(steps: readonly PragmaStep[]): Promise<void> {
    if (steps.length > 0) {
      const params = [packScript({ steps, counters: initialCounters, foreignKeys: 'on' })];
      const outcome = readOutcome(
        await whenUpToDate(() => this.#cluster.query(scriptSql('write'), { params })),
      );
      for (const result of outcome.results) succeeded(result);
    }
    if (this.#id === '') return;
    await this.#cluster.query(`DELETE FROM ${table} WHERE script = ?`, { params: [this.#id] });
    const { rows } = await this.#cluster.query(`SELECT count(*) FROM ${table}`, {
      consistency: 'linearizable',
    });
    if (rows[0]?.[0] === 0) await this.#cluster.query(`DROP TABLE ${table}`);
  }

  async #loaded(): Promise<readonly string[]> {
    const select = `SELECT digest FROM ${table} WHERE script = ? ORDER BY part`;
    try {
      const { rows } = await this.#cluster.query(select, { params: [this.#id], consistency: 'linearizable' });
      return rows.map(([digest]) => String(digest));
    } catch (error) {
      // There is no table, because nothing was loaded.
      if (ClusterError.is(error) && error.code === 'SQL_REJECTED') return [];
      throw error;
    }
  }
}

const resumeAdvice = 'Call it again with the same script to resume.';

function failedAt(
  error: unknown,
  culprits: readonly ScriptStatement[],
  { statements }: ImportProgress,
): unknown {
  if (!ClusterError.is(error)) return error;
  const { code, fault, message, retry } = error;
  const [first, last] = [culprits[0], culprits.at(-1)] as [ScriptStatement, ScriptStatement];
  const excerpt = first.sql.length > excerptLength ? `${first.sql.slice(0, excerptLength)}…` : first.sql;
  const where =
    first === last
      ? `Line ${first.line} of the script (${excerpt})`
      : `Lines ${first.line} to ${last.line} of the script`;
  return new ClusterError({
    code,
    fault,
    message: `${where}: ${message}`,
    advice: `The first ${statements} statements are imported. ${error.advice} ${resumeAdvice}`,
    stateChanged: statements > 0,
    retry,
    cause: error,
  });
}

const changed = ({ statements }: ImportProgress): ClusterError =>
  new ClusterError({
    code: 'SQL_ARGUMENT_INVALID',
    fault: 'caller',
    message: `The script differs after ${statements} statements from the one that an earlier call imported.`,
    advice: `Pass the same script, or run \`DROP TABLE ${table}\` to start over.`,
  });
