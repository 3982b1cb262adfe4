/** The error codes that all packages share, with their meanings. */
export const coreErrors = {
  CORE_ABORTED: 'The signal of `startTrace()` aborted the start.',
  CORE_ARGUMENT_INVALID: 'An argument is invalid. Nothing has changed.',
  CORE_ASSERTION_FAILED: 'An internal invariant was violated. This is a bug.',
  CORE_MACHINE_UNSUPPORTED: 'A machine in a core uses an xstate feature that needs actors, such as `invoke`.',
  CORE_TASK_FAILED: 'A task threw an unexpected error. This is a bug.',
  CORE_UNREACHABLE: 'Unreachable code was reached. This is a bug.',
  TRACE_DISABLED: '`dumpTrace()` was called on a node that was started without `trace`.',
  TRACE_NO_CHECKPOINT: 'The trace has no checkpoint from which to start the replay.',
  TRACE_NOT_REPLAYABLE:
    'The trace does not fit these cores or machines, as when another release recorded it.',
  TRACE_UNREADABLE: 'The file is not a valid trace, or a newer version wrote it.',
  DISK_NOT_FOUND: 'The file or directory does not exist.',
  DISK_EXISTS: 'The file or directory already exists.',
  DISK_WRONG_KIND: 'The path is a file where a directory is expected, or the reverse.',
  DISK_FULL: 'The volume or its quota is full.',
  DISK_PERMISSION: 'Permission to read or write the path was denied.',
  DISK_TOO_MANY_FILES: 'The process has reached its limit of open files.',
  DISK_PATH_OUTSIDE: 'The path is outside the data directory.',
  DISK_DESTINATION_REFUSED:
    'The output path is a directory, an unsuitable device, the input, or a file of a node. Nothing has changed.',
  DISK_LOCKED: 'Another process has locked the directory.',
  DISK_CLOSED: 'The file is already closed.',
  DISK_IO: 'A disk I/O operation failed.',
  NET_ADDRESS_IN_USE: 'The address is already in use.',
  NET_ADDRESS_NOT_AVAILABLE: 'The address does not belong to this host.',
  NET_ADDRESS_INVALID: 'The IP address or port is invalid.',
  NET_FAMILY_MISMATCH: 'An IPv4 socket cannot reach an IPv6 address.',
  NET_PERMISSION: 'The port is privileged, or a firewall blocks it.',
  NET_REFUSED: 'The connection was refused.',
  NET_RESET: 'The peer reset the connection.',
  NET_TIMEOUT: 'The connection timed out.',
  NET_UNREACHABLE: 'There is no route to the address.',
  NET_NAME_NOT_FOUND: 'The DNS lookup of the host name failed.',
  NET_DATAGRAM_TOO_LARGE: 'The datagram exceeds the maximum size.',
  NET_TOO_MANY_FILES: 'The process has reached its limit of open sockets.',
  NET_CLOSED: 'The socket is already closed.',
  NET_IO: 'A network I/O operation failed.',
} as const;

/** A code of coreErrors. */
export type CoreErrorCode = keyof typeof coreErrors;
