/**
 * The messages that carry a transaction's statement to a remote participant: the transaction ID and the participant
 * name, then the statement as a `Query`. The response is a `QueryResult`. Both use the manager's message codec, which
 * limits their size.
 */
import { ClusterError, failureOf, type Outcome } from '@cluster/core';
import type { PartKey, Statement, StatementResult } from '@cluster/transactions';
import { partName } from '@cluster/transactions/database';
import { managerError } from '../errors.ts';
import type { MessageCodec } from '../messaging/codec.ts';

export interface WorkRequest extends PartKey {
  readonly statement: Statement;
  readonly timeoutMs: number;
}

/** The maximum length of `<transaction>/<participant>` in messages about transactions. */
const partNameMax = 128;

/** Null: the text does not name a transaction at a participant. */
export function parsePartName(name: string): PartKey | null {
  const slash = name.lastIndexOf('/');
  return slash < 1 || slash === name.length - 1
    ? null
    : { id: name.slice(0, slash), participant: name.slice(slash + 1) };
}

/** @throws ClusterError `MANAGER_CONFIG_INVALID` when the name of the coordinating node is too long. */
export function encodeWork(codec: MessageCodec, { statement, timeoutMs, ...key }: WorkRequest): Uint8Array {
  const name = new TextEncoder().encode(partName(key));
  // With a longer name the vote would fail, so the first statement fails early.
  if (name.length > partNameMax)
    throw managerError(
      'MANAGER_CONFIG_INVALID',
      `The nodeId of this node is ${name.length - partNameMax} characters too long for transactions with ${key.participant} at another node.`,
    );
  const { sql, params } = statement;
  const query = codec.encode({ kind: 'Query', sql, params: [...params], timeoutMs: Math.ceil(timeoutMs) });
  const bytes = new Uint8Array(1 + name.length + query.length);
  bytes[0] = name.length;
  bytes.set(name, 1);
  bytes.set(query, 1 + name.length);
  return bytes;
}

/** @throws ClusterError `MANAGER_MESSAGE_REFUSED` */
export function decodeWork(codec: MessageCodec, bytes: Uint8Array): WorkRequest {
  const end = 1 + (bytes[0] ?? 0);
  const key = parsePartName(new TextDecoder().decode(bytes.subarray(1, end)));
  if (key === null)
    throw managerError('MANAGER_MESSAGE_REFUSED', 'The statement does not name a transaction.');
  const { sql, params, timeoutMs } = codec.decode('Query', bytes.subarray(end));
  return { ...key, statement: { sql, params }, timeoutMs };
}

export function encodeWorkAnswer(
  codec: MessageCodec,
  nodeId: string,
  outcome: Outcome<StatementResult>,
): Uint8Array {
  if (!outcome.ok) {
    return codec.encode({ kind: 'QueryResult', nodeId, failure: failureOf(outcome.error) });
  }
  const { columns, rows, rowsAffected, lastInsertRowid } = outcome.value;
  return codec.encode({
    kind: 'QueryResult',
    nodeId,
    columns: [...columns],
    rows: rows.map((row) => [...row]),
    rowsAffected,
    lastInsertRowid,
  });
}

/** @throws ClusterError `MANAGER_MESSAGE_REFUSED`, or why the statement failed */
export function decodeWorkAnswer(codec: MessageCodec, bytes: Uint8Array): StatementResult {
  const { failure, columns, rows, rowsAffected, lastInsertRowid } = codec.decode('QueryResult', bytes);
  if (failure !== null) throw new ClusterError(failure);
  return { columns, rows, rowsAffected, lastInsertRowid };
}
