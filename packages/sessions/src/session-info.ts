/** The description of sessions for applications and tools. */
import type { CallOptions } from '@cluster/core';

/** A session, and the node that serves it. */
export interface SessionInfo {
  readonly sessionId: string;
  /** The node that serves it. */
  readonly ownerId: string;
  /** Increases with each change of owner. */
  readonly epoch: number;
}

/** Lists, locates and migrates sessions. */
export interface SessionManager {
  /** Lists all sessions. One that opens, ends or migrates during the call may be missing. */
  list(options?: CallOptions): Promise<readonly SessionInfo[]>;
  /** Finds a session. Null if it does not exist; a call would open it. */
  get(sessionId: string, options?: CallOptions): Promise<SessionInfo | null>;
  /**
   * Migrates a session, with the others in its slot (about 0.1% of all sessions), to another node. Calls continue
   * meanwhile.
   * @throws ClusterError `MANAGER_NODE_UNSUITABLE`, or `MANAGER_SESSION_TIMEOUT`, after which the migration may still
   * complete.
   */
  migrate(sessionId: string, toNodeId: string, options?: CallOptions): Promise<SessionInfo>;
}
