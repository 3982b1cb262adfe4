/** Stops reading a statement that can no longer fit into a write. */
import { ClusterError } from '@cluster/core';
import { reworded } from './import-errors.ts';

/** What the limit needs of a manager, a client or a shell. */
export interface WriteTarget {
  query(sql: string): Promise<unknown>;
}

/** The default of `raft.commandBytesMax` in a manager. */
const defaultBytesMax = 8 * 1024 * 1024;

/** A client does not know the cluster's limit. So beyond the default, it sends a write of the same size that changes nothing. */
export class StatementLimit {
  readonly #cluster: WriteTarget;
  #uncheckedBytesMax = defaultBytesMax;

  constructor(cluster: WriteTarget) {
    this.#cluster = cluster;
  }

  /** @throws ClusterError the error with which the cluster rejects a write of that size */
  async check({ line, length }: { readonly line: number; readonly length: number }): Promise<void> {
    // A blob has two hex digits for each byte.
    const bytes = Math.floor(length / 2);
    if (bytes <= this.#uncheckedBytesMax) return;
    try {
      await this.#cluster.query(`DROP TABLE IF EXISTS /*${' '.repeat(bytes)}*/ sql_imports_probe`);
      this.#uncheckedBytesMax = 1.5 * bytes;
    } catch (error) {
      if (!ClusterError.is(error) || error.fault !== 'caller') throw error;
      throw reworded(error, {
        message: `Line ${line} of the script: the statement is too large, with over ${length} characters. A write of half that size failed: ${error.message}`,
        advice:
          'Check that its quotes are closed. Split it, or run the script in sqlite3 and import the database file.',
      });
    }
  }
}
