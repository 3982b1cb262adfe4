/** One replica, to which the test applies log entries directly. */
import type { SqlValue } from '@cluster/transactions';
import { encodeCommand, type SingleCommand, type Write } from '../../src/commands.ts';
import { type Applied, SqlEngine } from '../../src/node/apply/worker/engine.ts';
import { inCurrentWording } from '../../src/node/stored/error-wording.ts';
import { readResult } from '../../src/packed.ts';
import type { SqlResult } from '../../src/results.ts';

export interface LoggedEntry {
  readonly index: number;
  readonly term: number;
  readonly command: Uint8Array;
  readonly session: { readonly clientId: number; readonly sequence: number } | null;
}

export const entry = (
  index: number,
  command: SingleCommand,
  session: LoggedEntry['session'] = null,
): LoggedEntry => ({
  index,
  term: 1,
  command: encodeCommand(command),
  session,
});

/** Accepted at noon on 1 January 2026, with a seed derived from its index. */
export const write = (index: number, sql: string, params: readonly SqlValue[] = []): LoggedEntry =>
  entry(index, { sql, params, atMs: Date.UTC(2026, 0, 1, 12), seed: index } satisfies Write);

export class Replica {
  engine: SqlEngine;
  readonly path: string;

  constructor(path: string) {
    this.path = path;
    this.engine = new SqlEngine(path);
  }

  apply(entries: readonly LoggedEntry[]): Applied {
    const lastIndex = entries.at(-1)?.index ?? this.engine.restore().appliedIndex;
    return this.engine.apply({ entries, sessions: [], lastIndex });
  }

  results(entries: readonly LoggedEntry[]): SqlResult[] {
    return this.apply(entries).results.map((bytes) => inCurrentWording(readResult(bytes)));
  }

  /** After the last entry, in a batch of its own. */
  run(sql: string, params: readonly SqlValue[] = []): SqlResult {
    const { appliedIndex } = this.engine.restore();
    return this.results([write(appliedIndex + 1, sql, params)])[0] as SqlResult;
  }

  restart(): void {
    this.engine.close();
    this.engine = new SqlEngine(this.path);
  }
}
