import type { ClusterError } from '@cluster/core';

/** Something on this node that waits for disk space or a file descriptor. */
export interface DiskProblem {
  /** `writes`: a database rejects new ones, and still applies those of other nodes. */
  readonly task: 'log' | 'snapshot' | 'database' | 'writes';
  readonly error: ClusterError;
}

export const nameOf = {
  log: 'Raft log',
  snapshot: 'snapshot',
  database: 'database',
  writes: 'write path',
} as const;

export const describeDiskProblem = ({ task, error }: DiskProblem): string =>
  `the ${nameOf[task]} waits for ${error.code === 'DISK_FULL' ? 'disk space' : 'a file descriptor'}, and resumes by itself: ${error.message}`;

/** Whether a replica has rejected a write, unexecuted, for lack of disk space. */
export const isDiskFull = ({ code }: ClusterError): boolean =>
  code === 'SQL_DISK_FULL' || code === 'DISK_FULL';

/** Whether it stops a replica. Without a snapshot, only another node lags. */
export const isPause = ({ task }: DiskProblem): boolean => task === 'log' || task === 'database';
