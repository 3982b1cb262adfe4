/** The messages between the nemesis and the processes of a SQL cluster. */
import type { NodeMessage } from '@cluster/programs/child';
import type { ClientAccess } from '@cluster/programs/cluster';
import type { LeaderStatus } from '../faulty-cluster.ts';

/** The text in a table that no client uses. Only the final scan reads it. */
export const coldText = 'balance=1000';

export interface SqlNodeSettings {
  /** A planted bug: the clients request stale reads. */
  readonly readsStale: boolean;
}

export interface SqlNodeStatus extends LeaderStatus {
  /** Where it serves SQL over HTTP. */
  readonly url: string;
  /** Write transactions of this process's clients that were acknowledged. */
  readonly writes: number;
  /** The kinds of transactions that its clients have not committed yet; null before they have started. */
  readonly unusedPaths: readonly string[] | null;
  /** Why the node is not a healthy voter; empty if it is. */
  readonly problems: readonly string[];
}

export type ToSqlNode =
  /** Starts the clients, or tells them new addresses. */
  | {
      readonly kind: 'open';
      readonly history: string;
      readonly urls: readonly string[];
      readonly access: ClientAccess;
    }
  | { readonly kind: 'close' }
  /** Reads all lists from this node's own replica, and records that in the history. */
  | { readonly kind: 'scan'; readonly history: string };

export type FromSqlNode =
  | NodeMessage<SqlNodeStatus>
  | { readonly kind: 'closed' }
  | { readonly kind: 'scanned'; readonly digest: string }
  /** It has found its database corrupt. */
  | { readonly kind: 'corrupt' }
  /** A line of its log output at the level `error`. */
  | { readonly kind: 'logged'; readonly line: string };
