/**
 * Change data capture: yields every applied command once and in order, from any index that the Raft log still retains.
 *
 * Log indexes are identical on all replicas, so the feed can fail over to another replica.
 */
import { type Clock, ClusterError, interruptible } from '@cluster/core';
import type { AppliedEntry } from '@cluster/transactions';
import { Deadline } from '../deadline.ts';
import { asClusterError, managerError, remotePermissionError } from '../errors.ts';
import type { ClusterMessage } from '../messaging/messages.ts';
import { decodeChange } from './wire.ts';

/** Options of `changes()`. */
export interface ChangeOptions {
  /** The first log index to read; to resume, the index of the last change plus one. Default: future changes only. */
  readonly fromIndex?: number;
  /** The Raft group: 0 for `database` (default), or that of a shard. */
  readonly group?: number;
  readonly signal?: AbortSignal;
}

export interface ChangeFeedOptions {
  readonly clock: Clock;
  /** Nodes that hold the log, in the order in which they are to be asked. */
  readonly sources: (group: number) => readonly string[];
  readonly ask: (
    to: string,
    question: { readonly group: number; readonly fromIndex: number },
    signal: AbortSignal | undefined,
  ) => Promise<ClusterMessage | undefined>;
  /** False once the manager leaves or stops. */
  readonly isOpen: () => boolean;
}

const pauseMs = 100;

/** Ends when the signal aborts or the manager stops. @throws ClusterError `MANAGER_CHANGES_GONE`, `MANAGER_RIGHT_MISSING` */
export const followChanges = (
  feed: ChangeFeedOptions,
  options: ChangeOptions,
): AsyncGenerator<AppliedEntry, void, undefined> =>
  interruptible(options.signal, (signal) => readChanges(feed, { ...options, signal }));

async function* readChanges(
  { clock, sources, ask, isOpen }: ChangeFeedOptions,
  { fromIndex = 0, group = 0, signal }: ChangeOptions,
): AsyncGenerator<AppliedEntry, void, undefined> {
  const isWanted = (): boolean => isOpen() && signal?.aborted !== true;
  let next = fromIndex;
  /** Nodes whose log begins later. */
  const without = new Set<string>();
  let failed = 0;
  while (isWanted()) {
    const nodes = sources(group);
    const to = nodes[failed % Math.max(1, nodes.length)];
    try {
      if (to === undefined)
        throw managerError('MANAGER_NO_ENDPOINT', 'No replica of the Raft group is connected.');
      const answer = await ask(to, { group, fromIndex: next }, signal);
      if (answer?.kind !== 'ReplicationLog')
        throw managerError(
          'MANAGER_MESSAGE_REFUSED',
          `${to} responded with ${answer?.kind ?? 'no message'} instead of ReplicationLog.`,
        );
      // Decode all of them before `next` moves on: an invalid change must not skip those after it.
      const changes = answer.entries.map(decodeChange);
      without.clear();
      next = Math.max(next, answer.fromIndex);
      for (const change of changes) {
        if (!isWanted()) return;
        yield change;
      }
    } catch (error) {
      if (!isWanted()) return;
      const refusal = remotePermissionError(error);
      if (refusal !== undefined) throw refusal;
      failed++;
      if (codeOf(error) === 'RAFT_CHANGES_GONE' && to !== undefined) without.add(to);
      if (nodes.length > 0 && nodes.every((node) => without.has(node))) throw gone(next, error);
      await new Deadline(clock, pauseMs, signal).sleep(pauseMs);
    }
  }
}

/** The code of an error, which for an error of a remote handler is its `remoteCode`. */
const codeOf = (error: unknown): unknown => {
  const { remoteCode } = error as { readonly remoteCode?: unknown };
  return remoteCode ?? (ClusterError.is(error) ? error.code : undefined);
};

const gone = (fromIndex: number, error: unknown): ClusterError =>
  managerError('MANAGER_CHANGES_GONE', `Log compaction has removed index ${fromIndex} on all replicas.`, {
    cause: asClusterError(error),
  });
