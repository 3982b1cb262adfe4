/** The steps of the list-append workload: how they are drawn, executed as SQL and recorded. */
import { appendFileSync } from 'node:fs';
import { formatTransaction, type Step, type Transaction } from '../history/transaction.ts';

export const schema = 'CREATE TABLE IF NOT EXISTS lists (key INTEGER PRIMARY KEY, elements TEXT NOT NULL)';
const append = `INSERT INTO lists VALUES (?, ?) ON CONFLICT (key) DO UPDATE SET elements = elements || ',' || excluded.elements`;

/** All processes use the same few keys, which move on with the clock, so that lists stay short. */
const activeKeys = 6;
const keyEveryNs = 150e6;

export const below = (count: number): number => Math.floor(Math.random() * count);
export const pick = <T>(items: readonly T[]): T => items[below(items.length)] as T;
/** The monotonic clock of the machine, which all processes share. */
export const nowNs = (): number => Number(process.hrtime.bigint());
export const listOf = (elements: unknown): string[] =>
  typeof elements === 'string' ? elements.split(',') : [];

let lastId = 0;
export const nextId = (): string => `${process.pid.toString(36)}.${(++lastId).toString(36)}`;

/** Synchronous, because the process may be killed at any moment. */
export const record = (history: string, transaction: Transaction): void =>
  appendFileSync(history, formatTransaction(transaction));

export function drawStep(mayAppend: boolean): Step {
  const key = Math.floor(nowNs() / keyEveryNs) + below(activeKeys);
  return mayAppend && below(2) === 0 ? ['append', key, nextId()] : ['read', key, null];
}

export const statementOf = (step: Step): { sql: string; args: (number | string)[] } =>
  step[0] === 'append'
    ? { sql: append, args: [step[1], step[2]] }
    : { sql: 'SELECT elements FROM lists WHERE key = ?', args: [step[1]] };

export const completed = (step: Step, rows: readonly ArrayLike<unknown>[] | undefined): Step =>
  step[0] === 'read' ? ['read', step[1], listOf(rows?.[0]?.[0])] : step;
