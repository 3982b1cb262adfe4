import { ClusterError as AnyClusterError, type ClusterErrorClass, type CoreErrorCode } from '@cluster/core';

/** Every error code of this package, and what it means. */
export const raftErrors = {
  RAFT_ABORTED: "The call's signal was aborted. `retry` says whether the command may have been proposed.",
  RAFT_ARGUMENT_INVALID: 'An argument is invalid. Nothing has changed.',
  RAFT_BACKUP_DAMAGED: 'The backup file is corrupt or truncated.',
  RAFT_BACKUP_PARTIAL: 'The backup lacks Raft groups, and the restore was not told to start them empty.',
  RAFT_BUG: 'The replica has stopped because of a bug.',
  RAFT_BUSY: 'Backpressure: too many proposals or reads are in flight. The call was rejected.',
  RAFT_CHANGES_GONE: 'The requested index has been compacted into a snapshot.',
  RAFT_CHANGE_INVALID: 'The membership change is invalid.',
  RAFT_CHANGE_NOT_READY:
    'The membership change was rejected: the leader is new, or the new configuration would have no quorum.',
  RAFT_CHANGE_UNDER_WAY: 'A membership change or leadership transfer is already in progress.',
  RAFT_CHANGE_UNFINISHED: 'The membership change started, but was not committed in time.',
  RAFT_COMMAND_TOO_LARGE: 'The command exceeds `commandBytesMax`.',
  RAFT_CONFIG_INVALID: 'A setting is invalid.',
  RAFT_DATA_LOCKED: 'Another process has locked the data directory.',
  RAFT_ENGINE_NOT_EMPTY:
    'The storage engine has data that was not written through the Raft log, or that an import would omit. It was left untouched.',
  RAFT_ENGINE_UNAVAILABLE:
    'The storage engine serves no reads: it is closed, has failed or is installing a snapshot.',
  RAFT_ENTRY_EVICTED:
    'The entry is in the Raft log, but not in memory. `readApplied()` reads it from the disk.',
  RAFT_FOLDER_NOT_EMPTY: 'The target directory of the restore is not empty.',
  RAFT_GROUP_DELETED:
    'The Raft group was deleted on this node: `voters` cannot bootstrap it again, or its deletion has not finished.',
  RAFT_GROUP_IN_USE: 'The Raft group has already been opened on this log storage.',
  RAFT_LOG_BEHIND_STATE_MACHINE: 'The state machine is ahead of the Raft log.',
  RAFT_LOG_DAMAGED: 'The write-ahead log is corrupt, or that of a sole voter has lost its end.',
  RAFT_NOTHING_TO_RECOVER: 'The data directories contain no log of this Raft group.',
  RAFT_NOT_LEADER: 'The operation requires the leader.',
  RAFT_NO_LEADER: 'No leader was known before the timeout. The command was not proposed.',
  RAFT_OUTCOME_UNKNOWN:
    'The leader changed while the proposal was in flight. The command may or may not be applied.',
  RAFT_SEQUENCE_TOO_OLD:
    'The session no longer has a result for this sequence. This attempt was not applied.',
  RAFT_SESSION_EXPIRED: 'The session has expired. This attempt was not applied.',
  RAFT_SESSION_INVALID: "The session's client ID or sequence is invalid.",
  RAFT_SNAPSHOTS_NOT_SUPPORTED: 'The state machine has no `snapshots`, or there is no snapshot storage.',
  RAFT_SNAPSHOT_DAMAGED: 'The snapshot file is corrupt.',
  RAFT_SNAPSHOT_FAILED: 'The snapshot failed. The replica continues without compacting its log.',
  RAFT_SNAPSHOT_MISSING: 'The Raft log has been compacted, but the snapshot is missing.',
  RAFT_STATE_CORRUPT:
    'The state machine of this node is corrupt. It serves no calls until a snapshot from the leader has repaired it.',
  RAFT_STATE_MACHINE_FAILED:
    'The state machine failed, and the replica has stopped. The message names the entries.',
  RAFT_STOPPED: 'The replica is not running, or stopped while the call was in flight.',
  RAFT_STORAGE_CLOSED: 'The log storage is closed.',
  RAFT_STORAGE_FAILED: 'The disk failed, and the replica has stopped.',
  RAFT_STORAGE_FOREIGN: 'The data directory belongs to another node.',
  RAFT_TIMEOUT: 'The proposal or read timed out.',
  RAFT_TRANSFER_FAILED: 'The target of the leadership transfer was not elected in time.',
  RAFT_TRANSFER_TARGET_UNKNOWN: 'The target of the leadership transfer is not a voter.',
  RAFT_TRANSFER_UNDER_WAY: 'A leadership transfer is already in progress.',
  RAFT_VOTERS_DIFFER: '`voters` does not match the stored Raft group.',
} as const;

/** A code of raftErrors. */
export type RaftErrorCode = keyof typeof raftErrors;

/** The error type of the cluster with the codes of this package, so that a misspelt code does not compile. */
export const ClusterError: ClusterErrorClass<RaftErrorCode | CoreErrorCode> = AnyClusterError;
/** An error with a code of this package, or of the disk or the network. */
export type ClusterError = AnyClusterError<RaftErrorCode | CoreErrorCode>;
