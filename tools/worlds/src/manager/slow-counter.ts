/** A database for simulated nodes in which some writes take seconds. */
import { type Clock, complete } from '@cluster/core';
import { chunkSource, readChunks } from '@cluster/core/support';
import type { Database } from '@cluster/manager';

const decoder = new TextDecoder();
const encoder = new TextEncoder();

export interface SlowCounterOptions {
  readonly clock: Clock;
  /** How long this replica needs for a command. */
  readonly durationMs: (command: string) => number;
  /** How long after a batch is visible it is reported as applied, as while a WAL is checkpointed. */
  readonly checkpointMs?: () => number;
}

/** Counts its writes, in memory. `read` returns the count, and any other text is a write whose `rowsAffected` is its position. */
export class SlowCounter implements Database {
  count = 0;
  hasLongTransaction = false;
  readonly #options: SlowCounterOptions;
  #visibleIndex = 0;
  #applying: { readonly index: number; readonly sinceMs: number } | null = null;

  constructor(options: SlowCounterOptions) {
    this.#options = options;
  }

  readonly classify = (sql: string): { readonly readOnly: boolean } => ({ readOnly: sql === 'read' });
  readonly encodeWrite = (sql: string): Uint8Array => encoder.encode(sql);
  readonly decodeResult: Database['decodeResult'] = (bytes) => ({
    columns: [],
    rows: [],
    rowsAffected: Number(decoder.decode(bytes)),
    lastInsertRowid: null,
  });
  readonly read: Database['read'] = async () => ({ columns: ['count'], rows: [[this.count]] });

  visibleIndex(): number {
    return this.#visibleIndex;
  }

  load(): ReturnType<NonNullable<Database['load']>> {
    const applying = this.#applying && {
      index: this.#applying.index,
      elapsedMs: this.#options.clock.nowMs() - this.#applying.sinceMs,
    };
    const { hasLongTransaction } = this;
    return { queueDepth: 0, utilization: 0, applying: applying ?? undefined, hasLongTransaction };
  }

  /** Add them to the state machine to let the Raft log be compacted. */
  readonly snapshots: Database['stateMachine']['snapshots'] = {
    take: (done) => done({ ok: true, value: chunkSource([encoder.encode(String(this.count))]) }),
    install: ({ index }, source, done) =>
      void complete(async () => {
        this.count = Number((await readChunks(source)).map((chunk) => decoder.decode(chunk)).join(''));
        this.#visibleIndex = index;
      }, done),
  };

  readonly stateMachine: Database['stateMachine'] = {
    restore: (done) => done({ ok: true, value: { appliedIndex: 0, sessions: [] } }),
    apply: ({ entries, lastIndex }, done) => {
      const { clock, durationMs, checkpointMs } = this.#options;
      const results: Uint8Array[] = [];
      const sinceMs = clock.nowMs();
      const finish = (): void => {
        this.#applying = null;
        done({ ok: true, value: results });
      };
      const next = (): void => {
        const entry = entries[results.length];
        if (entry === undefined) {
          this.#visibleIndex = lastIndex;
          return void clock.setTimer(checkpointMs?.() ?? 0, finish);
        }
        this.#applying = { index: entry.index, sinceMs };
        clock.setTimer(durationMs(decoder.decode(entry.command)), () => {
          results.push(encoder.encode(String(++this.count)));
          this.#visibleIndex = entry.index;
          next();
        });
      };
      next();
    },
  };
}
