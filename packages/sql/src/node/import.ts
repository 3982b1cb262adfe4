/** Imports a SQL script into the cluster, such as the dump of a SQLite database. */
import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError } from '@cluster/core';
import { calls } from '../arguments.ts';
import { type ImportPart, ImportParts } from './import-parts.ts';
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

/**
 * Loads a script, such as the output of `sqlite3 old.db .dump`. It takes a string or a stream, and holds only a chunk in memory. After an
 * error or a crash, call it again with the same script to resume.
 * @param cluster a manager or a client
 * @throws ClusterError the error of the database for a statement; its message states the progress.
 */
export async function importSql(
  cluster: Querying,
  script: string | AsyncIterable<string | Uint8Array>,
  options: ImportOptions = {},
): Promise<ImportProgress> {
  calls.check('importSql', { manager: cluster, script }, options);
  const progress = { statements: 0, characters: 0 };
  const import_ = new Import(cluster);
  for await (const { part, characters } of partsOf(script)) {
    await import_.load(part, progress);
    Object.assign(progress, { statements: part.statements, characters });
    options.onProgress?.({ ...progress });
  }
  await import_.end();
  return progress;
}

async function* partsOf(
  script: string | AsyncIterable<string | Uint8Array>,
): AsyncGenerator<{ readonly part: ImportPart; readonly characters: number }> {
  const parts = new ImportParts();
  const decoder = new TextDecoder();
  let characters = 0;
  for await (const piece of typeof script === 'string' ? piecesOf(script) : script) {
    const text = typeof piece === 'string' ? piece : decoder.decode(piece, { stream: true });
    // A decoder takes the byte-order mark away by itself.
    const added = characters === 0 ? text.replace(/^\uFEFF/, '') : text;
    if (characters === 0 && added.startsWith('SQLite format 3')) throw binary();
    characters += text.length;
    for (const part of parts.add(added)) yield { part, characters };
  }
  for (const part of parts.end()) yield { part, characters };
}

const pieceLength = 256 * 1024;

function* piecesOf(text: string): Generator<string> {
  for (let at = 0; at < text.length; at += pieceLength) yield text.slice(at, at + pieceLength);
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

  async load({ sql, params, hasFreeOrder }: ImportPart, before: ImportProgress): Promise<void> {
    const digest = createHash('sha256').update(sql).digest('hex');
    if (this.#id === '') {
      this.#id = digest;
      this.#done = await this.#loaded();
    }
    const number = this.#number++;
    const known = this.#done[number];
    if (known === digest) return;
    if (known !== undefined) throw changed(before);
    const settings = hasFreeOrder ? 'PRAGMA foreign_keys = OFF; PRAGMA foreign_key_check = OFF;\n' : '';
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
        if (!mayRepeat) throw failedAt(error, before);
        await sleep(pauseMs * attempt);
      }
    }
  }

  /** Forgets the parts. */
  async end(): Promise<void> {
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

const binary = (): ClusterError =>
  new ClusterError({
    code: 'SQL_ARGUMENT_INVALID',
    fault: 'caller',
    message: 'The input is a SQLite database file, not a SQL script.',
    advice: 'Pass the output of `sqlite3 old.db .dump`.',
  });

const resumeAdvice = 'Call it again with the same script to resume.';

function failedAt(error: unknown, { statements }: ImportProgress): unknown {
  if (!ClusterError.is(error)) return error;
  const { code, fault, message, retry } = error;
  return new ClusterError({
    code,
    fault,
    message: `After ${statements} statements of the script: ${message}`,
    advice: `The earlier statements are imported. ${error.advice} ${resumeAdvice}`,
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
