/** Decides which failures of a replica call for a restart of the process. */
import type { ClusterError } from '@cluster/core';

/** Storage engines report disk faults with their own codes, but usually with the operating system's wording. */
const diskFault =
  /\b(DISK_\w+|SQL_DISK_FULL|RAFT_STORAGE_FAILED|SQLITE_(FULL|IOERR\w*)|LEVEL_IO_ERROR|ENOSPC|EDQUOT|EIO|EROFS|EMFILE|ENFILE)\b|no space left|disk is full|disk quota exceeded|(i\/o|input\/output) error|read-only file system|too many open files/i;
const causesMax = 8;

/** Whether the state machine has failed for another reason than its disk, which a restart would not fix. */
export function needsRestart(failure: ClusterError): boolean {
  if (failure.code !== 'RAFT_STATE_MACHINE_FAILED') return false;
  let error: unknown = failure;
  for (let depth = 0; depth < causesMax && typeof error === 'object' && error !== null; depth++) {
    const { cause, code, message } = error as Record<string, unknown>;
    if ([code, message].some((text) => typeof text === 'string' && diskFault.test(text))) return false;
    error = cause;
  }
  return true;
}
