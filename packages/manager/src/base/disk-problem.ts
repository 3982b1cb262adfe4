import type { ClusterError } from '@cluster/core';

/** Something on this node that waits for disk space or a file descriptor. */
export interface DiskProblem {
  readonly task: 'log' | 'snapshot' | 'database';
  readonly error: ClusterError;
}

export const nameOf = { log: 'Raft log', snapshot: 'snapshot', database: 'database' } as const;

export const describeDiskProblem = ({ task, error }: DiskProblem): string =>
  `the ${nameOf[task]} waits for ${error.code === 'DISK_FULL' ? 'disk space' : 'a file descriptor'}, and resumes by itself: ${error.message}`;

/** Whether it stops a replica. Without a snapshot, only another node lags. */
export const isPause = ({ task }: DiskProblem): boolean => task !== 'snapshot';
