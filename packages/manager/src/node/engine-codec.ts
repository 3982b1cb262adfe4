/**
 * The commands and results of `engineDatabase()`, as msgpack arrays. Both are stored, so their form must not change.
 *
 *     command  [statement, params]
 *     result   [columns, rows, rowsAffected, lastInsertRowid], or [code, message] for a rejected write
 *
 * The `details` of an error follow its message, after a separator: 0.10 would take a third element for a result.
 */
import { ClusterError, type ClusterErrorDetails } from '@cluster/core';
import { describeError } from '@cluster/core/support';
import type { SqlValue, StatementResult } from '@cluster/transactions';
import { isSqlValue } from '@cluster/transactions/database';
import * as z from 'zod';
import { decodeDetails, encodeDetails, ownFieldsOf } from '../base/error-details.ts';
import { RecordPacker } from '../network/messaging/record-codec.ts';
import { databaseError } from '../data/queries/database-error.ts';
import type { EngineChange } from './engine-watch/engine-changes.ts';

/** The arguments of `query()`, in the engine's own language. Bytes are a plain `Uint8Array` on every replica. */
export interface EngineRequest {
  readonly statement: string;
  readonly params: readonly SqlValue[];
}

/**
 * The result of a write; missing fields are empty. An `Error` rejects the write, and its caller gets its `code`, its message,
 * and its other fields as `details`. `changes` has
 * the rows that it has changed, in order, for `watch()`.
 */
export type EngineResult =
  | (Partial<StatementResult> & { readonly changes?: readonly EngineChange[] | undefined })
  | Error
  | undefined;

const values = z.array(
  z
    .custom<SqlValue>(isSqlValue, 'must be a string, number, bigint, boolean, Uint8Array or null')
    .refine((value) => typeof value !== 'string' || value.isWellFormed(), 'contains a lone surrogate'),
);
const resultSchema = z.strictObject({
  columns: z.array(z.string()).default([]),
  rows: z.array(values).default([]),
  rowsAffected: z.int().min(0).default(0),
  lastInsertRowid: z.union([z.number(), z.bigint(), z.null()]).default(null),
  changes: z.unknown().optional(),
});
type StoredResult = [string[], SqlValue[][], number, StatementResult['lastInsertRowid']] | [string, string];

/** Every replica checks every command, for which a schema is too slow. */
const isCommand = (fields: unknown): fields is [string, SqlValue[]] =>
  Array.isArray(fields) &&
  fields.length === 2 &&
  typeof fields[0] === 'string' &&
  Array.isArray(fields[1]) &&
  fields[1].every(isSqlValue);

/** A parameter has the class that the caller passed, or the one that a decoder chose, depending on the node. */
export const requestOf = (statement: string, params: readonly SqlValue[]): EngineRequest => ({
  statement,
  params: params.map((value) => (value instanceof Uint8Array ? new Uint8Array(value) : value)),
});

/** Compiled at its first use. */
let compiledResult: typeof resultSchema | undefined;

/** @throws TypeError that names the invalid field. */
export function completeResult(result: unknown): StatementResult {
  const parsed = (compiledResult ??= z.compile(resultSchema)).safeParse(result ?? {});
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  throw new TypeError(
    `The storage engine returned an invalid ${['result', ...(issue?.path ?? [])].join('.')}: ${issue?.message}.`,
  );
}

/** It is stored, and tells such an error from a rejected write. */
const noResult = 'The write was applied, but has no result.';

/** Takes the place of the result of a write that was applied. */
export const invalidResult = (problem: string): Error => new Error(`${noResult} ${problem}`);

/** The text of `encodeDetails` has no control characters. */
const detailsSeparator = '\n\0details ';

const detailsOf = (error: Error): string | null =>
  encodeDetails(ClusterError.is(error) ? (error.details ?? {}) : ownFieldsOf(error));

function withDetails(error: ClusterError, details: ClusterErrorDetails | undefined): ClusterError {
  const { advice, cause, code, fault, message, retry, stateChanged } = error;
  return details
    ? new ClusterError({ advice, cause, code, details, fault, message, retry, stateChanged })
    : error;
}

/**
 * Converts what `read` or `classify` has thrown, so that callers in this process get the same `details` as the others. An error without a
 * `code` is rarely meant for the caller, and gets none.
 * @param convert is `databaseError`, or calls it.
 */
export const thrownError = (error: unknown, convert: (error: unknown) => ClusterError): unknown => {
  const text = error instanceof Error && 'code' in error ? detailsOf(error) : null;
  return text === null ? error : withDetails(convert(error), decodeDetails(text));
};

export class EngineCodec {
  // Raft applies its own limit to a command.
  readonly #packer = new RecordPacker({ structures: [], bytesMax: 256 * 1024 * 1024, copyBytes: true });

  encodeCommand(statement: string, params: readonly SqlValue[]): Uint8Array {
    return this.#packer.pack([statement, params], false);
  }

  /** Null for other bytes, which `propose()` can append. */
  decodeCommand(command: Uint8Array): EngineRequest | null {
    try {
      const fields = this.#packer.unpack(command);
      return isCommand(fields) ? requestOf(...fields) : null;
    } catch {
      return null;
    }
  }

  /** Never throws, because every replica would stop at the same entry. */
  encodeResult(result: EngineResult): Uint8Array {
    if (result instanceof Error) {
      const { code, message } = databaseError(result);
      const text = String(message).toWellFormed();
      const details = detailsOf(result) ?? (text.includes(detailsSeparator) ? '{}' : null);
      return this.#packer.pack(
        [code.toWellFormed(), details === null ? text : text + detailsSeparator + details],
        false,
      );
    }
    try {
      const { columns, rows, rowsAffected, lastInsertRowid } = completeResult(result);
      return this.#packer.pack([columns, rows, rowsAffected, lastInsertRowid], false);
    } catch (error) {
      return this.encodeResult(invalidResult(describeError(error)));
    }
  }

  decodeResult(bytes: Uint8Array): StatementResult {
    const stored = this.#packer.unpack(bytes) as StoredResult;
    if (stored.length === 2) {
      const [code, text] = stored;
      const end = text.lastIndexOf(detailsSeparator);
      const details = end < 0 ? undefined : decodeDetails(text.slice(end + detailsSeparator.length));
      const message = details ? text.slice(0, end) : text;
      if (!message.startsWith(noResult))
        throw withDetails(databaseError(Object.assign(new Error(message), { code })), details);
      const advice = "Do not repeat the write. Correct the result that the engine's apply() returns.";
      throw new ClusterError({ code, fault: 'caller', message, advice, stateChanged: true });
    }
    const [columns, rows, rowsAffected, lastInsertRowid] = stored;
    return { columns, rows, rowsAffected, lastInsertRowid };
  }
}
