/**
 * A bank of three branches, each a separate replicated database. It lives in memory and is rebuilt from the log at every start, so
 * it cannot mask money that the log has lost.
 */
import { packPlain, unpackPlain } from '@cluster/core';
import {
  applyTransactionEntry,
  type Database,
  type DatabaseTransactions,
  type Holder,
  type QueryRows,
  type StateMachine,
  type StatementResult,
  type TransactionEntry,
} from '@cluster/manager';
import { managerError } from '@cluster/manager/internal';

export const branches = ['north', 'south', 'west'] as const;
export type Branch = (typeof branches)[number];
export const firstGroup = 3;
export const accounts = 5;
export const openingBalance = 1000;
export const total = branches.length * accounts * openingBalance;

/** Valid SQL, so that the demo can run the same tellers on SQLite. */
export const statements = {
  schema: 'CREATE TABLE account (id INTEGER PRIMARY KEY, cents INTEGER NOT NULL, last_transfer TEXT)',
  move: 'UPDATE account SET cents = cents + ?, last_transfer = ? WHERE id = ?',
  sum: 'SELECT sum(cents) FROM account',
} as const;

type Command = TransactionEntry | { readonly kind: 'write'; readonly sql: string };

export interface Contents {
  readonly sum: number;
  readonly transfers: readonly string[];
}

const result = (value: number): StatementResult => ({
  columns: ['cents'],
  rows: [[value]],
  rowsAffected: 1,
  lastInsertRowid: null,
});

/** Understands only `statements.move` and `statements.sum`. */
export class BranchDatabase implements Database {
  #balances = Array.from({ length: accounts }, () => openingBalance);
  #transfers = new Set<string>();
  #holder: Holder | null = null;
  readonly #onPrepared: (transactionId: string) => void;

  /** @param onPrepared called when this replica learns that a transaction is prepared, before that is reported. */
  constructor(onPrepared: (transactionId: string) => void) {
    this.#onPrepared = onPrepared;
  }

  get contents(): Contents {
    return { sum: this.#sum, transfers: [...this.#transfers] };
  }

  get #sum(): number {
    return this.#balances.reduce((sum, cents) => sum + cents, 0);
  }

  classify(sql: string): { readonly readOnly: boolean } {
    return { readOnly: sql === statements.sum };
  }

  async read(): Promise<QueryRows> {
    return result(this.#sum);
  }

  encodeWrite(sql: string): Uint8Array {
    return packPlain({ kind: 'write', sql } satisfies Command);
  }

  decodeResult(bytes: Uint8Array): StatementResult {
    if (unpackPlain(bytes) === 'held')
      throw managerError('MANAGER_DATA_HELD', 'A transaction holds the branch.');
    return result(0);
  }

  readonly stateMachine: StateMachine = {
    restore: (done) => done({ ok: true, value: { appliedIndex: 0, sessions: [] } }),
    apply: ({ entries }, done) =>
      done({
        ok: true,
        value: entries.map(({ command }) => packPlain(this.#apply(unpackPlain(command) as Command))),
      }),
  };

  readonly transactions: DatabaseTransactions = {
    rehearse: (rehearsed, done) => {
      const [balances, transfers] = [[...this.#balances], new Set(this.#transfers)];
      const results = rehearsed.map((statement) => this.#execute(statement));
      [this.#balances, this.#transfers] = [balances, transfers];
      done({ ok: true, value: results });
    },
    encode: (entry) => packPlain(entry),
    holder: () => this.#holder,
  };

  #apply(command: Command): string {
    if (command.kind === 'write') return this.#holder === null ? 'done' : 'held';
    applyTransactionEntry(
      {
        holder: () => this.#holder,
        setHolder: (holder) => void (this.#holder = holder),
        execute: (statement) => void this.#execute(statement),
      },
      command,
    );
    if (command.kind === 'prepare') this.#onPrepared(command.id);
    return 'done';
  }

  #execute({ sql, params }: Holder['statements'][number]): StatementResult {
    if (sql === statements.sum) return result(this.#sum);
    const [amount = 0, , account = 0] = params.map(Number);
    const cents = (this.#balances[account] ?? 0) + amount;
    this.#balances[account] = cents;
    this.#transfers.add(String(params[1]));
    return result(cents);
  }
}
