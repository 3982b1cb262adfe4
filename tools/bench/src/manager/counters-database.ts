/** The least that a shard needs: counters in memory, `ADD name amount`. What is measured is the cluster, not a database. */
import { packPlain, unpackPlain } from '@cluster/core';
import {
  applyTransactionEntry,
  type Database,
  type Holder,
  type StatementResult,
  type TransactionEntry,
} from '@cluster/manager';
import { managerError } from '@cluster/manager/internal';

type Command = string | TransactionEntry;

const resultOf = (value: number): StatementResult => ({
  columns: ['value'],
  rows: [[value]],
  rowsAffected: 1,
  lastInsertRowid: null,
});

export function countersDatabase(): Database {
  let values = new Map<string, number>();
  let holder: Holder | null = null;
  const add = (sql: string): number => {
    const [, name = '', amount = '0'] = sql.split(' ');
    const value = (values.get(name) ?? 0) + Number(amount);
    values.set(name, value);
    return value;
  };
  const perform = (command: Command): number | null => {
    if (typeof command === 'string') return holder === null ? add(command) : null;
    const store = {
      holder: () => holder,
      setHolder: (next: Holder | null) => void (holder = next),
      execute: ({ sql }: { readonly sql: string }) => void add(sql),
    };
    applyTransactionEntry(store, command);
    return 0;
  };
  return {
    classify: (sql) => ({ readOnly: !sql.startsWith('ADD') }),
    read: async (sql) => resultOf(values.get(sql.split(' ')[1] ?? '') ?? 0),
    encodeWrite: (sql) => packPlain(sql),
    decodeResult: (bytes) => {
      const value = unpackPlain(bytes) as number | null;
      if (value === null) throw managerError('MANAGER_DATA_HELD', 'A transaction holds the counters.');
      return resultOf(value);
    },
    stateMachine: {
      restore: (done) => done({ ok: true, value: { appliedIndex: 0, sessions: [] } }),
      apply: ({ entries }, done) =>
        done({
          ok: true,
          value: entries.map(({ command }) => packPlain(perform(unpackPlain(command) as Command))),
        }),
    },
    transactions: {
      rehearse: (statements, done) => {
        const before = new Map(values);
        const results = statements.map(({ sql }) => resultOf(add(sql)));
        values = before;
        done({ ok: true, value: results });
      },
      encode: (entry) => packPlain(entry),
      holder: () => holder,
    },
  };
}
