/** The messages with which a gateway runs transactions on a replica, as MessagePack. Only nodes send them. */
import * as z from 'zod';
import { pack, unpack } from '../../packed.ts';
import type { SqlColumn, SqlSuccess } from '../../results.ts';
import type { Counters } from '../../script.ts';
import { SqliteError } from './sqlite-error.ts';

const id = z.string();
/** Of `packScript`. */
const script = z.custom<Uint8Array>((value) => value instanceof Uint8Array);

const request = z.discriminatedUnion('type', [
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
  /** From any node, before a `VACUUM`. */
  z.object({ type: z.literal('space') }),
]);

export type GatewayRequest = z.infer<typeof request>;

export interface GatewayResponse {
  /** The node has no replica that can run transactions now, and nothing has happened. */
  readonly isUnavailable?: true;
  /** Whether the transaction is still open. */
  readonly isOpen?: boolean;
  readonly counters?: Counters;
  readonly result?: SqlSuccess;
  readonly columns?: readonly SqlColumn[];
  readonly freeBytes?: number;
  readonly error?: Pick<SqliteError, 'code' | 'reason' | 'extendedCode' | 'rawCode'>;
}

export const packRequest = (given: GatewayRequest): Uint8Array => pack(given);
export const readRequest = (bytes: Uint8Array): GatewayRequest => request.parse(unpack(bytes));
export const packResponse = (response: GatewayResponse): Uint8Array => pack(response);
export const readResponse = (bytes: Uint8Array): GatewayResponse => unpack(bytes) as GatewayResponse;

export function failureResponse(error: unknown): GatewayResponse {
  const { code, reason, extendedCode, rawCode } = SqliteError.from(error);
  return {
    error: { code, reason, ...(extendedCode && { extendedCode }), ...(rawCode !== undefined && { rawCode }) },
  };
}

/** @throws SqliteError that of the replica. */
export function withoutError(response: GatewayResponse): GatewayResponse {
  const { error } = response;
  if (error !== undefined) throw new SqliteError(error.code, error.reason, error);
  return response;
}
