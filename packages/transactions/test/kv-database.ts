/** A tiny replicated database for tests: `SET key value`, `ADD key amount`, `GET key`, `COUNT`. All in memory. */
import { ClusterError, type Done, packPlain, unpackPlain } from '@cluster/core';
import {
  applyTransactionEntry,
  type Database,
  type DatabaseTransactions,
  type Holder,
  type QueryRows,
  type SessionRecord,
  type SqlValue,
  type StateMachine,
  type StatementResult,
  type TransactionEntry,
  transactionsError,
} from '../src/index.ts';

const text = {
  encode: (value: string) => new TextEncoder().encode(value),
  decode: (bytes: Uint8Array) => new TextDecoder().decode(bytes),
};

const held = 'HELD';

export class KvDatabase implements Database {
  values = new Map<string, number>();
  protected lockHolder: Holder | null = null;
  /** Commands applied, in order. */
  readonly applied: string[] = [];

  classify(sql: string): { readonly readOnly: boolean } {
    const [verb = ''] = sql.split(' ');
    if (!['GET', 'COUNT', 'SET', 'ADD', 'SELECT'].includes(verb)) {
      throw new ClusterError({
        code: 'KV_SYNTAX',
        fault: 'caller',
        message: `${verb} is no command.`,
        advice: 'Use SET, ADD, GET or COUNT.',
      });
    }
    return { readOnly: verb === 'GET' || verb === 'COUNT' };
  }

  async read(sql: string, params: readonly SqlValue[]): Promise<QueryRows> {
    const [verb = '', key = String(params[0])] = sql.split(' ');
    if (verb === 'COUNT') return { columns: ['count'], rows: [[this.values.size]] };
    return { columns: ['value'], rows: [[this.values.get(key) ?? null]] };
  }

  encodeWrite(sql: string): Uint8Array {
    return text.encode(sql);
  }

  decodeResult(bytes: Uint8Array): StatementResult {
    if (text.decode(bytes) === held)
      throw transactionsError('MANAGER_DATA_HELD', 'A transaction holds the data.');
    return {
      columns: ['value'],
      rows: [[Number(text.decode(bytes))]],
      rowsAffected: 1,
      lastInsertRowid: null,
    };
  }

  readonly stateMachine: StateMachine = {
    restore: (done: Done<{ readonly appliedIndex: number; readonly sessions: readonly SessionRecord[] }>) =>
      done({ ok: true, value: { appliedIndex: 0, sessions: [] } }),
    apply: ({ entries }, done) =>
      done({ ok: true, value: entries.map(({ command }) => this.applyCommand(text.decode(command))) }),
  };

  readonly transactions: DatabaseTransactions = {
    rehearse: (statements, done) => {
      const before = new Map(this.values);
      const results = statements.map(({ sql }) => this.decodeResult(this.#execute(sql)));
      this.values = before;
      done({ ok: true, value: results });
    },
    encode: (entry) => packPlain(entry),
    decode: (command) =>
      text.decode(command).startsWith('{') ? (unpackPlain(command) as TransactionEntry) : null,
    holder: () => this.lockHolder,
  };

  protected applyCommand(command: string): Uint8Array {
    if (command.startsWith('{')) {
      const store = {
        holder: () => this.lockHolder,
        setHolder: (holder: Holder | null) => void (this.lockHolder = holder),
        execute: ({ sql }: { readonly sql: string }) => void this.#execute(sql),
      };
      applyTransactionEntry(store, unpackPlain(text.encode(command)) as TransactionEntry);
      return text.encode('0');
    }
    if (this.lockHolder !== null) return text.encode(held);
    this.applied.push(command);
    return this.#execute(command);
  }

  #execute(command: string): Uint8Array {
    const [verb = '', key = '', amount = '0'] = command.split(' ');
    const before = this.values.get(key) ?? 0;
    if (verb === 'GET') return text.encode(String(before));
    const value = verb === 'ADD' ? before + Number(amount) : Number(amount);
    this.values.set(key, value);
    return text.encode(String(value));
  }
}
