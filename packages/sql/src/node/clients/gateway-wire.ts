/** The messages with which a gateway runs transactions on a replica, as MessagePack. Clients send some of them too. */
import { ClusterError } from '@cluster/core';
import { failureOf } from '@cluster/core/support';
import * as z from 'zod';
import { pack, unpack } from '../../packed.ts';
import { noRows, type SqlColumn, type SqlSuccess } from '../../results.ts';
import type { Counters } from '../../script.ts';
import { SqliteError } from './sqlite-error.ts';

const id = z.string();
/** Of `packScript`. */
const script = z.custom<Uint8Array>((value) => value instanceof Uint8Array);

export const gatewayRequest = z.discriminatedUnion('type', [
  /** Its script has no steps, only the counters and the foreign key setting. */
  z.object({
    type: z.literal('begin'),
    id,
    script,
    isImmediate: z.boolean(),
    client: z.string().nullable(),
    timeoutMs: z.number(),
  }),
  /** Its script has one step. */
  z.object({ type: z.literal('run'), id, script }),
  z.object({ type: z.enum(['commit', 'rollback']), id }),
  z.object({ type: z.literal('describe'), sql: z.string() }),
  z.object({ type: z.literal('describeInTransaction'), id, sql: z.string() }),
  /** Raises the statement limit of a transaction; null: it has none. */
  z.object({ type: z.literal('limit'), id, statementsMax: z.number().nullable() }),
  /** From a client, before its first statement. */
  z.object({ type: z.literal('probe') }),
  /** From any node, before a `VACUUM`. */
  z.object({ type: z.literal('space') }),
]);

export type GatewayRequest = z.infer<typeof gatewayRequest>;

export interface GatewayResponse {
  /** The node has no replica that can run transactions now, and nothing has happened. With `error`, waiting does not help. */
  readonly isUnavailable?: true;
  /** Whether the transaction is still open. */
  readonly isOpen?: boolean;
  readonly counters?: Counters;
  readonly result?: SqlSuccess;
  /** Where the result has -0, which MessagePack encodes as 0. */
  readonly negativeZeros?: readonly (readonly [row: number, column: number])[];
  readonly columns?: readonly SqlColumn[];
  readonly freeBytes?: number;
  readonly error?: Pick<SqliteError, 'code' | 'reason' | 'extendedCode' | 'rawCode'>;
  /** Of the error. */
  readonly cause?: ReturnType<typeof failureOf>;
}

export const packRequest = (given: GatewayRequest): Uint8Array => pack(given);
export const readRequest = (bytes: Uint8Array): GatewayRequest => gatewayRequest.parse(unpack(bytes));
export const packResponse = (response: GatewayResponse): Uint8Array => pack(response);
export const readResponse = (bytes: Uint8Array): GatewayResponse => unpack(bytes) as GatewayResponse;

export function resultResponse(result: SqlSuccess): GatewayResponse {
  const negativeZeros: [number, number][] = [];
  result.rows.forEach((values, row) =>
    values.forEach((value, column) => Object.is(value, -0) && negativeZeros.push([row, column])),
  );
  return negativeZeros.length === 0 ? { result } : { result, negativeZeros };
}

export function resultOf({ result = noRows, negativeZeros = [] }: GatewayResponse): SqlSuccess {
  for (const [row, column] of negativeZeros) (result.rows[row] as unknown[])[column] = -0;
  return result;
}

export function failureResponse(error: unknown): GatewayResponse {
  const { code, reason, extendedCode, rawCode, cause } = SqliteError.from(error);
  return {
    error: { code, reason, ...(extendedCode && { extendedCode }), ...(rawCode !== undefined && { rawCode }) },
    ...(ClusterError.is(cause) && { cause: failureOf(cause) }),
  };
}

/** @throws SqliteError that of the replica. */
export function withoutError(response: GatewayResponse): GatewayResponse {
  const { error, cause } = response;
  if (error === undefined) return response;
  throw new SqliteError(error.code, error.reason, { ...error, cause: cause && new ClusterError(cause) });
}
