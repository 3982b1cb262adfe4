/**
 * A client's operation on one key of a key-value store, and its response.
 *
 * A history is JSON lines, one operation each, in any order, so that other checkers can read it.
 */
import { ClusterError } from '@cluster/core';

export const operationKinds = ['get', 'put', 'del', 'append', 'cas'] as const;
export type OperationKind = (typeof operationKinds)[number];

/** What a key holds; null: nothing. */
export type Value = string | null;

/**
 * - `ok`: it succeeded. A `get` then has the value that it read; a `cas` has swapped.
 * - `fail`: it had no effect. A failed `cas` has compared, and found a value other than `expect`.
 * - `info`: the outcome is unknown. It takes effect at some time after its call, however late, or never.
 */
export type OperationStatus = 'ok' | 'fail' | 'info';

export interface Operation {
  /** A client has one operation at a time: after an operation ends as `info`, the client never acts again. */
  readonly client: number;
  readonly op: OperationKind;
  readonly key: string;
  /** What was read, written, appended or swapped in. */
  readonly value: Value;
  /** What a `cas` compared with; null for all others, and for a `cas` that creates. */
  readonly expect: Value;
  /** Monotonic nanoseconds of one clock for all clients. */
  readonly call: number;
  /** Null if there was no response. */
  readonly return: number | null;
  readonly status: OperationStatus;
}

export const formatOperation = (operation: Operation): string => `${JSON.stringify(operation)}\n`;

/** @throws ClusterError `NEMESIS_HISTORY_INVALID` naming the first line that is not a valid operation. */
export function parseHistory(text: string): Operation[] {
  const operations: Operation[] = [];
  for (const [at, line] of text.split('\n').entries()) {
    if (line.trim() === '') continue;
    const problem = ((): string | null => {
      let parsed: unknown;
      try {
        parsed = JSON.parse(line);
      } catch {
        return 'it is not JSON';
      }
      const wrong = problemOf(parsed);
      if (wrong === null) operations.push(parsed as Operation);
      return wrong;
    })();
    if (problem !== null) throw invalid(at + 1, problem);
  }
  return operations;
}

function problemOf(parsed: unknown): string | null {
  if (typeof parsed !== 'object' || parsed === null) return 'it is not an object';
  const { client, op, key, value, expect, call, return: end, status } = parsed as Record<string, unknown>;
  if (!Number.isSafeInteger(client)) return 'client is not an integer';
  if (!operationKinds.includes(op as OperationKind)) return `op is not one of ${operationKinds.join(', ')}`;
  if (typeof key !== 'string') return 'key is not a string';
  if (value !== null && typeof value !== 'string') return 'value is neither a string nor null';
  if (expect !== null && typeof expect !== 'string') return 'expect is neither a string nor null';
  if (status !== 'ok' && status !== 'fail' && status !== 'info') return 'status is not one of ok, fail, info';
  if (op !== 'get' && op !== 'del' && value === null) return `a ${op as string} needs a value`;
  if (typeof call !== 'number' || !Number.isFinite(call)) return 'call is not a number';
  if (end === null) return status === 'info' ? null : `status ${status} requires a return time`;
  if (typeof end !== 'number' || !Number.isFinite(end)) return 'return is neither a number nor null';
  return end < call ? 'it returned before its call' : null;
}

export function operationsByKey(operations: Iterable<Operation>): Map<string, Operation[]> {
  const byKey = new Map<string, Operation[]>();
  for (const operation of operations) {
    const ofKey = byKey.get(operation.key);
    if (ofKey === undefined) byKey.set(operation.key, [operation]);
    else ofKey.push(operation);
  }
  return byKey;
}

const invalid = (line: number, problem: string): ClusterError =>
  new ClusterError({
    code: 'NEMESIS_HISTORY_INVALID',
    fault: 'caller',
    message: `Line ${line} is not a valid operation: ${problem}.`,
    advice:
      'Each line is {client, op, key, value, expect, call, return, status}; see the README of the nemesis.',
  });
