/**
 * A replica's part in the full comparison after a change of the SQLite version. The manager's `comparison.machine.ts` describes the
 * protocol.
 *
 * The progress is stored with the data, so it survives restarts and travels with snapshots and backups. Every batch stamps it with the
 * SQLite version and the applied index. If another version has applied an entry since, even that of a release without this module, the
 * stamp no longer matches, and a comparison is due.
 */
import { crc32 } from 'node:zlib';
import { packPlain, unpackPlain } from '@cluster/core/thread/support';
import { reserved } from '../../sqlite/authorizer.ts';
import type { Connection } from '../../sqlite/connection.ts';
import { sqliteVersion } from '../../sqlite/driver.ts';
import { metaValue } from '../../sqlite/internal-schema.ts';
import { type ComparisonStatus, firstComparisonBlock, readComparisonStep } from '../comparison-commands.ts';
import { firstTable, type Scan, scanRows, skipTable } from './row-scan.ts';

/** An entry delays the writes after it, so it is short: at most 2,048 rows, or about 2 MiB. */
const scansPerStep = 8;

type Progress =
  | { readonly state: 'due' | 'compared' }
  | (Scan & { readonly state: 'scanning' | 'scanned'; readonly index: number });

type Stored = readonly [version: string, appliedIndex: number, progress: Progress];

/** This replica's checksum of all data, and false if the leader is known to have another. */
interface Verdict {
  readonly block: number;
  readonly sum: number;
  readonly agrees: boolean;
}

const isSameKey = (a: Scan['after_row'], b: Scan['after_row']): boolean =>
  a !== 0 && b !== 0 && Buffer.compare(a, b) === 0;

export class FullComparison {
  readonly #connection: Connection;
  #progress: Progress = { state: 'due' };

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  get status(): ComparisonStatus {
    return this.#progress;
  }

  /** Reads the committed progress: at startup, and after a rollback. */
  load(): void {
    const applied = metaValue(this.#connection, 'applied');
    const [row] = this.#connection.all<{ value: Uint8Array }>(
      "SELECT value FROM _cluster_meta WHERE key = 'comparison'",
    );
    const stored = row && (unpackPlain(row.value) as Stored);
    if (stored?.[0] === sqliteVersion() && stored[1] === applied) this.#progress = stored[2];
    else this.#progress = { state: applied === 0 ? 'compared' : 'due' };
  }

  /** To be called whenever the applied index is stored. */
  store(appliedIndex: number): void {
    const stored: Stored = [sqliteVersion(), appliedIndex, this.#progress];
    this.#connection.run("INSERT OR REPLACE INTO _cluster_meta VALUES ('comparison', ?)", packPlain(stored));
  }

  /** Applies an entry that is not a database command. @returns null until the scan is complete. */
  apply(index: number, bytes: Uint8Array): Verdict | null {
    const command = readComparisonStep(bytes);
    if (command === null) return null;
    if (command.step === 'start')
      this.#progress = { state: 'scanning', index, sum: this.#schemaSum(), ...firstTable };
    const progress = this.#progress;
    if (!('index' in progress)) return null;
    if (command.step !== 'finish') {
      const scan = { ...progress, index };
      const isComplete = progress.state === 'scanned' || this.#advance(scan);
      this.#progress = { ...scan, state: isComplete ? 'scanned' : 'scanning' };
      // A follower may apply the last entry first, and ask for this checksum. If the leader had none yet, the vote would end undecided.
      return isComplete ? { block: firstComparisonBlock + index, sum: scan.sum, agrees: true } : null;
    }
    // A delayed proposal of an earlier leader has a checksum of other steps.
    if (command.index !== progress.index) return null;
    // A replica that has not reached the end has more data than the leader.
    const sum = progress.state === 'scanned' ? progress.sum : crc32('more', progress.sum);
    const agrees = sum === command.sum;
    this.#progress = { state: agrees ? 'compared' : 'due' };
    return { block: firstComparisonBlock + progress.index, sum, agrees };
  }

  /** @returns whether the scan has passed the last table. */
  #advance(scan: Scan): boolean {
    for (let left = scansPerStep; left > 0; left--) {
      const { at_table: table, after_row: row } = scan;
      scanRows(this.#connection, scan);
      // A key such as text that is not UTF-8 changes when it is read, so the scan could read the same rows for ever.
      if (scan.at_table === table && isSameKey(row, scan.after_row)) skipTable(scan);
      if (scan.at_table === '' && scan.after_row === 0) return true;
      // Otherwise the same rows in another table would have the same checksum.
      scan.sum = crc32(scan.at_table, scan.sum);
    }
    return false;
  }

  /** Covers what the scan of the rows leaves out: the schema, and the counters of AUTOINCREMENT. */
  #schemaSum(): number {
    const objects = this.#connection.all<{ name: string; text: string }>(
      `SELECT name, sql AS text FROM sqlite_schema
       WHERE sql IS NOT NULL AND tbl_name NOT GLOB '${reserved}*' ORDER BY name, type`,
    );
    const counters = objects.some(({ name }) => name === 'sqlite_sequence')
      ? this.#connection.all<{ text: string }>(
          'SELECT quote(name) || quote(seq) AS text FROM sqlite_sequence ORDER BY 1',
        )
      : [];
    // Whether SQLite's own tables exist depends on how a snapshot was made.
    const own = objects.filter(({ name }) => !name.startsWith('sqlite_'));
    return [...own, ...counters].reduce((sum, { text }) => crc32(text, sum), 0);
  }
}
