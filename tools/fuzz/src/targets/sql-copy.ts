/** Replicas of the database. All apply the same log. */
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { closeSync, copyFileSync, existsSync, openSync, renameSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { packPlain } from '@cluster/core';
import { toPromise } from '@cluster/core/support';
import type { QueryRows } from '@cluster/manager';
import { type Batch, DatabaseFile } from '@cluster/sql/internal';
import { demand } from '../target.ts';
import { sameValue } from './sql-values.ts';
import { type SqlVersion, today } from './sql-version.ts';

export type Entry = Batch['entries'][number];

/** Node raises its open file limit to the system's maximum. Exhausting that takes a second, which is the fallback without `prlimit`. */
const limitFiles = (): unknown => spawnSync('prlimit', ['--pid', `${process.pid}`, '--nofile=1024:']);
let isLimited = false;

/** Everything in every table of a file, and the schema. */
export function digestOf(path: string, { Reader }: SqlVersion = today): string {
  const hash = createHash('sha256');
  const reader = new Reader(path);
  const read = (sql: string): QueryRows['rows'] => {
    const result = reader.read({ sql, params: [] }, Infinity);
    demand(result.ok, `cannot read a copy with ${sql}: ${result.ok ? '' : result.error}`);
    return result.ok ? result.rows : [];
  };
  const schema = read(
    "SELECT type, name, sql FROM sqlite_schema WHERE name NOT GLOB '_cluster_*' AND name NOT GLOB 'sqlite_*' AND name NOT GLOB 'pragma_*' ORDER BY name",
  );
  for (const [type, name, sql] of schema) {
    hash.update(`${String(name)} ${String(sql)}`);
    const rows = type === 'table' ? read(`SELECT * FROM "${String(name)}" NOT INDEXED`) : [];
    // 0.2 reads text only up to a NUL.
    hash.update(
      packPlain(
        rows.map((row) => row.map((value) => (typeof value === 'string' ? value.split('\0', 1)[0] : value))),
      ),
    );
  }
  reader.close();
  return hash.digest('hex');
}

/** A replica that applies the log in batches, restarts, and restores from another replica's snapshot. */
export class Copy {
  path: string;
  readonly results: string[] = [];
  /** Whether it applies nothing for now. */
  isHeld = false;
  #version: SqlVersion;
  #engine: InstanceType<SqlVersion['SqlEngine']>;
  #waiting: Entry[] = [];

  constructor(path: string, version: SqlVersion) {
    this.path = path;
    this.#version = version;
    this.#engine = new version.SqlEngine(path);
  }

  /** @param isLast whether it applies all pending entries now */
  take(entry: Entry, isLast: boolean): void {
    this.#waiting.push(entry);
    if (isLast && !this.isHeld) this.catchUp();
  }

  catchUp(): void {
    const entries = this.#waiting;
    const lastIndex = entries.at(-1)?.index;
    if (lastIndex === undefined) return;
    const { results, differsIn } = this.#engine.apply({ entries, sessions: [], lastIndex });
    this.#waiting = [];
    demand(differsIn === null, `the copies are said to differ in block ${differsIn}`);
    for (const bytes of results) this.results.push(Buffer.from(bytes).toString('latin1'));
  }

  /** Catches up while this process is out of file descriptors. A replica that fails restarts, and retries. */
  catchUpWithoutFiles(): void {
    if (!isLimited) limitFiles();
    isLimited = true;
    const open: number[] = [];
    try {
      for (;;) open.push(openSync('/dev/null', 'r'));
    } catch {
      // There are none left.
    }
    let hasFailed = false;
    try {
      this.catchUp();
    } catch {
      hasFailed = true;
    }
    for (const file of open) closeSync(file);
    if (!hasFailed) return;
    this.restart();
    this.catchUp();
  }

  digest(): string {
    return digestOf(this.path, this.#version);
  }

  restart(version = this.#version): void {
    this.close();
    if (version !== this.#version) this.#moveFiles();
    this.#version = version;
    this.#engine = new version.SqlEngine(this.path);
  }

  /**
   * A real upgrade starts a new process. In this one, the old SQLite library closes its connection only at a garbage collection. It does not
   * see the locks of the new library, and deletes the WAL.
   */
  #moveFiles(): void {
    const to = `${this.path}-upgraded`;
    for (const suffix of ['', '-wal'])
      if (existsSync(this.path + suffix)) copyFileSync(this.path + suffix, to + suffix);
    this.path = to;
  }

  become(other: { readonly path: string }): void {
    this.close();
    for (const suffix of ['', '-wal', '-shm']) rmSync(`${this.path}${suffix}`, { force: true });
    // As the snapshots of earlier releases do, this gives the replicas different page layouts.
    const source = new DatabaseFile(other.path);
    source.prepare('VACUUM INTO ?').run([`${this.path}.image`]);
    source.close();
    renameSync(`${this.path}.image`, this.path);
    this.#engine = new this.#version.SqlEngine(this.path);
  }

  close(): void {
    this.#engine.close();
  }
}

type SqliteDatabase = ReturnType<SqlVersion['sqlite']>;

/** The replica of the node that programs use. */
export class OwnCopy {
  readonly path: string;
  readonly database: SqliteDatabase;
  #problem: string | null = null;
  /** A long result, half read, and the rows with which it began. */
  #reading: {
    readonly rows: ReturnType<SqliteDatabase['rows']>;
    readonly began: QueryRows['rows'];
    at: number;
  } | null = null;

  constructor(dir: string, version: SqlVersion) {
    this.path = join(dir, 'data.db');
    this.database = version.sqlite({ dir });
    this.database.onProblem((problem) => (this.#problem = problem));
  }

  async apply(entry: Entry): Promise<Uint8Array> {
    const batch = { entries: [entry], sessions: [], lastIndex: entry.index };
    const [result] = await toPromise<readonly Uint8Array[]>((done) =>
      this.database.stateMachine.apply(batch, done),
    );
    demand(this.#problem === null, `a node says: ${this.#problem}`);
    return result as Uint8Array;
  }

  async restart(): Promise<void> {
    await this.stopReading();
    await this.database.released();
    await toPromise((done) => this.database.stateMachine.restore(done));
  }

  /**
   * Reads more rows of a long result, which is already open or is opened now.
   * @param count at least one: a result begins when its first row is read
   */
  async readOn(sql: string, count: number): Promise<void> {
    this.#reading ??= { rows: this.database.rows(sql), began: (await this.database.read(sql)).rows, at: 0 };
    const { rows, began } = this.#reading;
    for (let left = count; left > 0; left--) {
      const next = await rows.next();
      if (next.done === true) {
        demand(
          this.#reading.at === began.length,
          `a query ended after ${this.#reading.at} of ${began.length} rows`,
        );
        this.#reading = null;
        return;
      }
      const row = began[this.#reading.at++] ?? [];
      demand(
        next.value.every((value, i) => sameValue(value, row[i])),
        'a query does not return the rows with which it began',
      );
    }
  }

  async stopReading(): Promise<void> {
    await this.#reading?.rows.return(undefined);
    this.#reading = null;
  }

  async close(): Promise<void> {
    await this.stopReading();
    await this.database.released();
    rmSync(dirname(this.path), { recursive: true, force: true });
  }
}
