/** The messages to and from the threads of a database. */
import type { Statement as StatementWithValues } from '@cluster/transactions';
import type { Write } from '../commands.ts';
import type { SqlColumn, SqlResult } from '../results.ts';
import type { Batch } from './batch-parts.ts';
import type { Applied, ApplyOptions, Rehearsed, SessionRow } from './engine.ts';

/** The transaction that holds the data. */
export type HolderMark = { readonly id: string; readonly timeoutMs: number } | null;

interface Starting {
  /** Returns at once, when the thread or the process has opened its files. */
  start(): void;
}

/** Calls to the writing thread, with their results. They run one at a time, in order. */
export interface WriterCalls extends Starting {
  restore(): {
    readonly appliedIndex: number;
    readonly sessions: readonly SessionRow[];
    readonly rules: number;
  };
  apply(batch: Batch): Applied;
  rehearse(statements: readonly Write[], rules: number, isNext: boolean): Rehearsed;
  /** Replaces the whole database by the one in this file, which a snapshot up to `index` contains. @returns the last entry in the file. */
  install(path: string, index: number): { readonly appliedIndex: number; readonly rules: number };
}

/** Calls to a thread or a process that reads. */
export interface ReaderCalls {
  read(statement: StatementWithValues, resultBytesMax: number): SqlResult;
  /** The columns that the last statement of a text returns. */
  columnsOf(sql: string): readonly SqlColumn[];
  /** Begins a result that is read in pages. */
  open(statement: StatementWithValues): SqlResult;
  /** The next page; one without rows is the end. */
  next(): SqlResult;
  stop(): void;
  /** Whether the plans of all statements of a write show that their work is in proportion to the data. */
  isProportional(sql: string): boolean;
  /** Writes the whole database, as it is when the file begins to grow, into a new file. */
  copy(path: string): { readonly appliedIndex: number };
}

/** Calls to a process that tries writes. */
export interface DryRunCalls extends Starting {
  /** Returns when the write has come to its end, without any change. */
  run(write: StatementWithValues): void;
}

export type Calls = WriterCalls | ReaderCalls | DryRunCalls;
export type CallName = keyof WriterCalls | keyof ReaderCalls | keyof DryRunCalls;

export interface Request {
  readonly id: number;
  readonly call: CallName | 'close';
  readonly args: readonly unknown[];
}

export type Reply =
  | { readonly id: number; readonly ok: true; readonly value: unknown; readonly holder: HolderMark }
  | { readonly id: number; readonly ok: false; readonly error: string };

export interface ThreadData {
  /** Only for the writing thread. */
  readonly applying?: ApplyOptions;
  /** Only for a reading thread: it cannot be ended inside a statement, so it runs only queries that end soon. */
  readonly isOnlyForShort?: boolean;
  readonly purpose: 'write' | 'query' | 'try';
  readonly path: string;
}
