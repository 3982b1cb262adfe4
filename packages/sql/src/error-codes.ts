import {
  ClusterError as AnyClusterError,
  type ClusterErrorClass,
  type ClusterErrorCode,
} from '@cluster/core';

/** The error codes of this package, and what they mean. */
export const sqlErrors = {
  SQL_ARGUMENT_INVALID: 'An argument is invalid. Nothing has changed.',
  SQL_CORRUPT: 'The replica of this node is corrupt, and serves nothing until it is repaired from another.',
  SQL_DATABASE_FAILED: 'The database of this node has failed.',
  SQL_DISK_FULL:
    'A write was rejected, because the disk of this node is almost full, or the shard is filling the disks of its hosts.',
  SQL_EMPTY: 'The SQL string contains no statement.',
  SQL_IDEMPOTENCY_KEY_REUSED:
    'The idempotency key was already used for a different statement or different parameters.',
  SQL_MEMORY_LIMIT: 'The query, or the dry run of the write, exceeded the memory limit. Nothing has changed.',
  SQL_MIGRATION_CHANGED: 'A schema migration was edited after it was applied.',
  SQL_NODES_OUTDATED: 'The write must wait until all nodes run the same release.',
  SQL_NOT_ALLOWED: 'The statement is non-deterministic, or accesses something outside the database.',
  SQL_NO_CONNECTION: 'The statement needs a SQLite connection, which the node does not offer.',
  SQL_PARAMETERS_UNNAMED: 'A multi-statement string needs named or numbered parameters.',
  SQL_PARAMETER_COUNT: 'The number of values does not match the number of parameters.',
  SQL_REJECTED: 'SQLite rejected the statement, in the same way on every replica.',
  SQL_RESULT_TOO_LARGE: 'The result exceeds the size limit. `rows()` streams it.',
  SQL_WRITES_WAIT: 'No replica can apply the Raft log at present, for example because all disks are full.',
  SQL_WRITE_TOO_LONG: 'The statement exceeded the time limit of its dry run, and was not executed.',
} as const;

/** A code of sqlErrors. */
export type SqlErrorCode = keyof typeof sqlErrors;

/** The cluster's error class, typed with the codes of the database and the manager, so that a misspelt code does not compile. */
export const ClusterError: ClusterErrorClass<ClusterErrorCode> = AnyClusterError;
/** An error of the database or of the manager. */
export type ClusterError = AnyClusterError<ClusterErrorCode>;
