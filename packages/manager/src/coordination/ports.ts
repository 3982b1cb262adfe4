/** The ports of the control store and of certificate revocation. */
import type { Coordination } from '@cluster/leases';
import type { Deadline } from '../deadline.ts';
import type { LogComponent, LogStatus } from '../replication/ports.ts';

/** The coordination of this node: the records, its lease, and the lease controller where this node is that. */
export interface CoordinationComponent {
  readonly coordination: Coordination;
  /** Why the records cannot be reached where they are in etcd; null: they can. */
  problem?(): string | null;
  /** This node's replica of the records; null where it has none, and with etcd. */
  log?(): LogComponent | null;
  /** The state of that log, also where this node is no member: null while it opens, undefined where there is none. */
  logStatus?(): LogStatus | null | undefined;
  /** Gives up the log of the records, because this node gives up that of its data. From now on it asks other nodes for the records. */
  leaveGroup(): Promise<void>;
  /** Takes part in the log of the records again, as in the log of the data that was opened anew. */
  enterGroup(): void;
  stop(): Promise<void>;
}

/** The certificates that the cluster refuses. */
export interface RevocationsComponent {
  names(): readonly string[];
  change(name: string, isRevoked: boolean, deadline: Deadline): Promise<void>;
}
