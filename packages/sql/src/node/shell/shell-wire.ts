/** The messages between `cluster sql` and the connection that a node runs for it, as MessagePack. Clients send the requests. */
import type { failureOf } from '@cluster/core';
import type { StatementResult } from '@cluster/transactions';
import * as z from 'zod';
import { pack, unpack } from '../../packed.ts';

const int64 = z.bigint().refine((value) => BigInt.asIntN(64, value) === value);

/** The shell keeps it, so the node keeps nothing outside a transaction. */
const state = z.object({
  counters: z.object({ lastInsertRowid: int64, changes: int64 }),
  flags: z.object({
    foreign_keys: z.boolean(),
    defer_foreign_keys: z.boolean(),
    legacy_alter_table: z.boolean(),
  }),
  /** The ID of the open transaction. */
  transaction: z.string().nullable(),
});

const request = z.object({ state, statements: z.array(z.string()) });

export type ShellState = z.output<typeof state>;
export type ShellRequest = z.output<typeof request>;

/** The result of one statement. */
export type ShellResult = Pick<StatementResult, 'columns' | 'rows' | 'rowsAffected'>;

export interface ShellResponse {
  readonly state: ShellState;
  /** Of the first statements. The shell sends the others again. */
  readonly results: readonly ShellResult[];
  /** The error of the next statement. */
  readonly failure: ReturnType<typeof failureOf> | null;
}

export const packRequest = (given: ShellRequest): Uint8Array => pack(given);
export const readRequest = (bytes: Uint8Array): ShellRequest => request.parse(unpack(bytes));
export const packResponse = (response: ShellResponse): Uint8Array => pack(response);
export const readResponse = (bytes: Uint8Array): ShellResponse => unpack(bytes) as ShellResponse;
