/** The rules that the conformance suite checks, and the errors that name them. */
import { inspect, isDeepStrictEqual } from 'node:util';
import type { ClusterError } from '@cluster/core';
import { managerError } from '../../base/errors.ts';

export const conformanceRules = {
  lifecycle: 'a state machine opens and closes whenever its node does',
  writes: 'every write of the fixture succeeds, and read() sees the changes',
  determinism: 'the same commands give the same results and state, at any time and in any batches',
  rollback: 'a rejected write changes nothing, and does not affect the other writes of its batch',
  'exactly-once': 'a retry returns the first result, and changes nothing',
  restart: 'the state after a restart is the state at the reported applied index',
  'applied-index': 'the applied index is stored with each batch and snapshot, in at least 53 bits',
  'open-sessions': 'each open client session is stored with its owner and lastIndex',
  'session-results': 'each client session keeps the results of its 256 highest sequences',
  'closed-sessions': 'a closed client session is deleted',
  'engine-metadata': 'an engine stores and deletes the metadata of each batch, apart from its data',
  'snapshot-contents': 'a snapshot carries the whole state to another replica',
  'snapshot-chunks': 'a snapshot can be installed from chunks with any boundaries',
  'snapshot-isolation': 'a snapshot is a point-in-time view, which later writes do not change',
  'install-replaces': 'installing a snapshot removes all earlier data',
  'install-sessions': 'installing a snapshot replaces the stored client sessions',
  'watch-changes': 'the changes of the writes lead from one copy of a watched table to the next',
  'watch-history': 'a cursor resumes on every replica, also after a restart, a snapshot or a restore',
  backup: 'a cluster that is restored from a backup has its data, and accepts writes',
  recovery: 'a cluster that is recovered from one node has its data, and accepts writes',
} as const;

export type Rule = keyof typeof conformanceRules;

export const violation = (rule: Rule, detail: string, cause?: unknown): ClusterError =>
  managerError(
    'MANAGER_CONFORMANCE_FAILED',
    `Rule "${rule}" is broken (${conformanceRules[rule]}): ${detail.replace(/\.$/, '')}.`,
    { cause },
  );

const contextCharacters = 80;

const show = (value: unknown): string =>
  inspect(value, {
    breakLength: Infinity,
    compact: true,
    depth: null,
    maxArrayLength: null,
    maxStringLength: null,
    sorted: true,
  });

/** @throws ClusterError that shows both values around their first difference. */
export function expectEqual(rule: Rule, what: string, actual: unknown, expected: unknown): void {
  if (isDeepStrictEqual(actual, expected)) return;
  const [found, wanted] = [show(actual), show(expected)];
  let offset = 0;
  while (offset < found.length && found[offset] === wanted[offset]) offset++;
  const [start, end] = [Math.max(0, offset - contextCharacters), offset + contextCharacters];
  const excerpt = (text: string): string =>
    `${start > 0 ? '…' : ''}${text.slice(start, end)}${end < text.length ? '…' : ''}`;
  throw violation(rule, `${what} is ${excerpt(found)}, expected ${excerpt(wanted)}`);
}
