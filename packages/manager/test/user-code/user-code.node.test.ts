/**
 * Every call into user code can throw, hang, return late or return too much. This table lists the calls, with a tested outcome for each.
 * A new callback or port method needs a row. Vitest fails the run on an unhandled rejection, so each test also shows that there is none.
 */
import { describe, expect, it } from 'vitest';
import { databaseOptionRows } from './database-options.ts';
import { databaseRows } from './databases.ts';
import { engineRows } from './engines.ts';
import { handlerRows } from './handlers.ts';
import { hookRows } from './hooks.ts';
import { participantRows } from './participants.ts';
import { shardRows } from './shards.ts';
import { stateMachineRows } from './state-machines.ts';
import type { Row } from './table.ts';
import { tracingRows } from './tracing.ts';

const table: Readonly<Record<string, readonly Row[]>> = {
  'a state machine': stateMachineRows,
  'a storage engine': engineRows,
  'a database': databaseRows,
  'an optional part of a database': databaseOptionRows,
  'a counted shard': shardRows,
  'a transaction': participantRows,
  'a handler': handlerRows,
  'a hook': hookRows,
  tracing: tracingRows,
};

const behaviours: Readonly<Record<Exclude<keyof Row, 'call'>, string>> = {
  throws: 'throws',
  hangs: 'hangs',
  returnsLate: 'returns late',
  returnsTooMuch: 'returns too much',
};

const testsOf = (row: Row) =>
  Object.entries(behaviours).flatMap(([key, behaviour]) => {
    const outcome = row[key as keyof typeof behaviours];
    return 'test' in outcome
      ? [[`${row.call} ${behaviour}: ${outcome.expected}`, outcome.test] as const]
      : [];
  });

describe.each(Object.entries(table))('%s', (_kind, rows) => {
  it.each(rows.flatMap(testsOf))('%s', async (_title, test) => {
    await test();
    expect(expect.getState().assertionCalls).toBeGreaterThan(0);
  });
});
