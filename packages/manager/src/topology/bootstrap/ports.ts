/** The port through which bootstrap inspects, gates and replaces the Raft groups of a node. */
import type { GrowthMarker } from './growth-marker.ts';
import type { NewLog } from './inputs-and-effects.ts';
import type { Admission } from './states.ts';
import type { StoredState } from './storage-memory.ts';
import type { LocalLog } from './survey.ts';

/** The Raft groups of a node, and what bootstrap stores beside them. */
export interface LocalLogsComponent {
  /** The bootstrap state as it was read at the start. */
  readonly stored: StoredState;
  /** Whether this node has joined an existing cluster, perhaps in an earlier process. */
  readonly hasJoined: boolean;
  /** Whether the data directory had no log at the start. */
  readonly isNew: boolean;
  /** Whether the node is an initial voter that must ask for an existing cluster while its log is empty. */
  readonly mustDiscover: boolean;
  readonly growth: GrowthMarker;
  /** Whether reads and writes are held, because this node has just started alone and a cluster that knows it may redial. */
  readonly holdsCalls?: boolean;
  /** Null on a gateway. Unlike the status of the logs, it is not masked by the admission. */
  inspect(): LocalLog | null;
  store(state: StoredState): Promise<void>;
  /** Deletes the empty logs. */
  replace(as: NewLog, term: number): Promise<void>;
  /** Reports the node as outside the Raft configuration, until it hears from a leader again. */
  becomeNonMember(): void;
  admit(admission: Admission): void;
  /** Holds the calls of the shards until the main group has shown that it still works. */
  reconfirm?(): void;
  /** Calls `refresh` before the first write is admitted and after it, so that both the admission and the claim are current. */
  onFirstWrite(refresh: () => void): void;
  /** Delays the first write while the function returns true. */
  holdFirstWrite(isHeld: () => boolean): void;
}
