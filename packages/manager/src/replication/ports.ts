/** The Raft group port, which `raft-adapter.ts` implements with `@cluster/raft`. */
import type { ClusterError, Done } from '@cluster/core';
import type { AppliedEntry, SessionMark } from '@cluster/transactions';
import type { Deadline } from '../deadline.ts';
import type { RaftRole, StorageChange } from '../types.ts';

/** A replicated log as this node sees it. */
export interface LogStatus {
  readonly role: RaftRole;
  readonly term: number;
  readonly leaderId: string | null;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly lastIndex: number;
  /** Members in effect here, agreed on or not. */
  readonly voters: readonly string[];
  readonly learners: readonly string[];
  /** In a joint configuration: the former voters, of which a majority is needed too. */
  readonly outgoing?: readonly string[];
  /** The learners that become voters once they have caught up. */
  readonly staging?: readonly string[];
  /** Whether the configuration is joint, or a call of `changeMembers` is in flight at this node. */
  readonly isReconfiguring?: boolean;
  /** How many calls of `changeMembers` have ended at this node. A failed one may have sent entries to a node that never became a member. */
  readonly reconfigurations?: number;
  /** Index of the log entry with these members. They are agreed on once that is committed. 0 = they come from the configuration. */
  readonly membersIndex: number;
  /** The role of this node among the members, as far as it knows. */
  readonly standing: 'voter' | 'learner' | 'none';
  /** Name of the log; null until its first leader has given it one. */
  readonly log?: string | null;
  /** This node leads, but no majority has answered it for an election timeout: the others may have another leader by now. */
  readonly isCutOff?: boolean;
  /** `waiting`: the others know this node by a storage that it has lost, and have yet to admit it again. */
  readonly admission?: 'member' | 'waiting';
  /** Members that have another log, and are ignored. Its name is null for an older release, whose logs have no names. */
  readonly strangers?: readonly { readonly nodeId: string; readonly log: string | null }[];
  /** At the leader: members that returned with another storage, and have no vote yet. */
  readonly returning?: readonly string[];
  /** At the leader: the progress of each other member. */
  readonly followers?: readonly {
    readonly nodeId: string;
    readonly matchIndex: number;
    readonly heardMsAgo: number | null;
    /** The snapshot that it is being sent. */
    readonly snapshot?: {
      readonly phase: 'preparing' | 'transferring' | 'installing';
      readonly bytes: number;
      readonly totalBytes: number;
    } | null;
  }[];
  /** Set while the state machine is corrupt, and waits for a snapshot. */
  readonly repair?: { readonly reason: string } | null;
  /** The local Raft log may have lost acknowledged entries, and has not caught up yet. */
  readonly isLogIncomplete?: boolean;
}

export type LogPosition = Pick<LogStatus, 'appliedIndex' | 'commitIndex' | 'standing' | 'voters'>;

/** An event of a replicated log. */
export type LogChange =
  | { readonly type: 'LeaderChanged'; readonly leaderId: string | null; readonly term: number }
  | { readonly type: 'RoleChanged'; readonly role: RaftRole; readonly term: number }
  | { readonly type: 'Failed'; readonly error: ClusterError }
  /** These members are agreed on, at `index` of the log. */
  | {
      readonly type: 'MembersChanged';
      readonly voters: readonly string[];
      readonly learners: readonly string[];
      readonly index: number;
    }
  /** The other members say that they have agreed on a configuration without this node. */
  | { readonly type: 'LeftOut'; readonly index: number }
  | StorageChange
  | { readonly type: 'SnapshotTaken' | 'SnapshotInstalled'; readonly index: number; readonly bytes: number }
  | { readonly type: 'SnapshotFailed'; readonly reason: string }
  | { readonly type: 'StateCorrupt'; readonly reason: string }
  | { readonly type: 'StateRepaired'; readonly index: number }
  | { readonly type: 'LogRepaired' }
  | { readonly type: 'Overflow' };

/** A command that is in the log, and its result. */
export interface Committed {
  readonly index: number;
  readonly term: number;
  readonly result: Uint8Array;
}

/** The new role of a node in the log. */
export interface MemberChange {
  readonly nodeId: string;
  /** `staged`: a learner that becomes a voter once it has caught up. */
  readonly becomes: 'staged' | 'learner' | 'removed';
}

/** A change of the members of a certain roster. */
export interface RosterChange extends MemberChange {
  /** The roster that is to be changed, by its index in the log; null: the current one. */
  readonly epoch: number | null;
}

/** How long a change of the roster may take. */
export interface RosterCall {
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
}

/** A replicated log, as the manager uses it. */
export interface LogComponent {
  propose(
    command: Uint8Array,
    options: {
      readonly session?: SessionMark;
      readonly timeoutMs: number;
      readonly signal?: AbortSignal | undefined;
    },
  ): Promise<Committed>;
  /** `propose` with a callback, which is faster. */
  submit?(
    command: Uint8Array,
    options: { readonly session: SessionMark; readonly timeoutMs: number },
    done: Done<Committed>,
  ): void;
  openSession(options: {
    readonly owner: string;
    readonly signal?: AbortSignal | undefined;
    readonly timeoutMs?: number;
  }): Promise<number>;
  /** The owner of a session. Undefined when its opening is not applied here yet or, once index `clientId` is applied, when it is closed. */
  sessionOwner(clientId: number): string | undefined;
  /** Resolves to an index once it is applied here. Everything that was acknowledged before the call is included. */
  barrier(options: {
    /** `lease`: does not ask the other nodes where this node leads and has a lease. */
    readonly consistency?: 'linearizable' | 'lease';
    readonly timeoutMs: number;
    readonly signal?: AbortSignal | undefined;
  }): Promise<number>;
  status(): LogStatus;
  /** The cheap part of the status, which every read needs. */
  position?(): LogPosition;
  /** Says that somebody waits for `appliedIndex` to rise. */
  applyAtOnce?(): void;
  /** Tells when `appliedIndex` has risen, and when the log stops. @returns a function that removes the listener; null: it cannot tell now. */
  onProgress?(listener: () => void): (() => void) | null;
  /** Rejects the proposals and barriers that are waiting. A proposal may still be committed. */
  failCalls?(error: ClusterError): void;
  /** Keeps the log from resting, so that a change of its leader is known as early as possible. */
  stayAwake?(): void;
  /** How much later this node may notice a partition because the group is quiesced. */
  restMs?(): number;
  /**
   * The commands that were applied from this index on, as many as are available and fit into an answer. `nextIndex`: where to continue.
   * @throws ClusterError `RAFT_CHANGES_GONE` when the log begins later.
   */
  applied?(fromIndex: number): { readonly commands: readonly AppliedEntry[]; readonly nextIndex: number };
  /**
   * A consistent snapshot of the applied state and the client sessions at the time of the call.
   * @param options `folder`: the path of this Raft log within the data directory. The others as for `Raft.backup`.
   */
  backup?(options: {
    readonly folder: string;
    readonly timeMs?: number;
    readonly logs?: number;
    readonly isOneCut?: boolean;
    readonly closingCommands?: readonly Uint8Array[] | undefined;
    readonly onPinned?: () => void;
    readonly signal?: AbortSignal | undefined;
  }): Promise<AsyncIterable<Uint8Array>>;
  /** Works only where this node leads. Resolves when the change is agreed on. One change at a time. */
  changeMembers(
    changes: readonly MemberChange[],
    options: { readonly timeoutMs: number; readonly signal?: AbortSignal | undefined },
  ): Promise<void>;
  /** Works only where this node leads. Resolves when the other voter leads. */
  transferLeadership?(
    to: string,
    options: { readonly timeoutMs: number; readonly signal?: AbortSignal | undefined },
  ): Promise<void>;
  onEvent(listener: (change: LogChange) => void): void;
  stop(): Promise<void>;
}

/** Changes the members of a log, whichever node leads it. */
export interface RosterComponent {
  add(nodeId: string, voter: boolean, deadline: Deadline): Promise<void>;
  remove(nodeId: string, deadline: Deadline): Promise<void>;
  /** Makes a change for another node, if this one leads. */
  serve(change: RosterChange, call: RosterCall): Promise<void>;
}
