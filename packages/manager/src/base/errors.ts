/** The errors of the manager. Errors from other packages keep their own codes. */
import { ClusterError } from '@cluster/core';
import {
  describeError,
  type ErrorDetails,
  type ErrorKind,
  errorMaker,
  rightErrors,
  sharedErrors,
} from '@cluster/core/support';
import { leasesErrors } from '@cluster/leases/support';
import { sessionsErrors } from '@cluster/sessions/support';
import { transactionsErrors } from '@cluster/transactions/support';

/** Every error code of this package, with its fault category and advice. The reference page is generated from it. */
export const managerErrors = {
  ...sharedErrors,
  ...leasesErrors,
  ...sessionsErrors,
  ...transactionsErrors,
  MANAGER_NOT_RUNNING: { fault: 'caller', advice: 'Call start() and await it first.' },
  MANAGER_NOT_READY: {
    fault: 'environment',
    advice: 'Supply what the message names as missing, or wait longer. The node keeps running.',
    retry: 'safe',
  },
  MANAGER_ALREADY_STARTED: {
    fault: 'caller',
    advice: 'A manager can be started only once. Create a new one.',
  },
  MANAGER_LEFT: {
    fault: 'caller',
    advice: 'This node has left the cluster. Create a new manager to rejoin.',
  },
  MANAGER_FAILED: {
    fault: 'environment',
    advice: 'Inspect the cause, stop this manager and create a new one.',
    retry: 'useless',
  },
  MANAGER_NAME_LOST: {
    fault: 'environment',
    advice:
      'Give each process its own nodeId and certificate. If the new process is meant to replace this one, stop this one.',
    retry: 'useless',
  },
  MANAGER_LEAVE_CUT_SHORT: {
    fault: 'environment',
    advice:
      'The node has left anyway: call stop(). Increase leaveTimeoutMs, and the grace period of the supervisor, such as terminationGracePeriodSeconds.',
    retry: 'useless',
  },
  MANAGER_CONFORMANCE_FAILED: {
    fault: 'caller',
    advice:
      'Fix the state machine or its fixture. The conformance guide lists the usual cause for each rule.',
    retry: 'useless',
  },
  MANAGER_JOIN_IN_PROGRESS: {
    fault: 'caller',
    advice: 'Wait for the join in progress, or abort its signal.',
  },
  MANAGER_JOIN_FAILED: {
    fault: 'environment',
    advice:
      'Check that a seed node is running and reachable, and has the same cluster name, CA and gossip keys.',
  },
  MANAGER_ADMIN_UNAVAILABLE: {
    fault: 'environment',
    advice: 'Choose another port in `admin.bind`, or omit the setting.',
  },
  MANAGER_TLS_REQUIRED: {
    fault: 'caller',
    advice:
      'Create a directory with `cluster certs` and set `secrets` to it, or set tls { ca, cert, key }. The development CA is allowed on loopback addresses only.',
  },
  MANAGER_CERTIFICATE_UNREADABLE: {
    fault: 'environment',
    advice: 'Pass PEM text or the path of a readable PEM file.',
  },
  MANAGER_CERTIFICATE_MISMATCH: {
    fault: 'caller',
    advice: 'A name in a certificate has at most 128 letters, digits, dots, underscores or hyphens.',
  },
  MANAGER_CONNECT_FAILED: {
    fault: 'environment',
    advice: 'Check that at least one node is running at the configured addresses.',
  },
  MANAGER_PEER_LOST: {
    fault: 'environment',
    advice:
      'The peer may have executed the request. Retry only if it is read-only, or with the same session and sequence number.',
    retry: 'unsafe',
  },
  MANAGER_DATA_UNREADABLE: {
    fault: 'environment',
    advice: 'Set dataDir to a directory that this user can read and write.',
    retry: 'useless',
  },
  MANAGER_COPY_DIFFERS: {
    fault: 'environment',
    advice:
      'A replica that the majority outvotes repairs itself. If none reports `ReplicaRepaired`, compare the replicas, and restart the wrong one with an empty data directory.',
    retry: 'useless',
  },
  MANAGER_REPLICA_CORRUPT: {
    fault: 'environment',
    advice:
      'The node repairs itself from a healthy replica; check its disk and memory. If there is no healthy replica, restore a backup.',
    retry: 'useless',
  },
  MANAGER_ARCHIVE_DAMAGED: {
    fault: 'environment',
    advice: 'Run `cluster backup verify` on the archive, and restore a time that does not need this object.',
    retry: 'useless',
  },
  MANAGER_POINT_REFUSED: {
    fault: 'caller',
    advice: '`cluster backup list` shows the restorable times. Nothing was written.',
  },
  MANAGER_BACKUP_STORE_FAILED: {
    fault: 'environment',
    advice:
      'Check that the bucket or directory exists and has space, and that the endpoint, the credentials and the permissions are right.',
    retry: 'safe',
  },
  MANAGER_BACKUP_FAILED: {
    fault: 'environment',
    advice: 'Fix the cause named in the message and retry. An existing backup at this path is unchanged.',
  },
  MANAGER_RECOVERY_REFUSED: {
    fault: 'environment',
    advice: 'Fix the cause named in the message, and plan the recovery again. No state changed.',
  },
  MANAGER_RECOVERY_UNFINISHED: {
    fault: 'environment',
    advice:
      'Fix the cause named in the message, and plan the recovery again. Every surviving replica has been kept.',
  },
  MANAGER_DATA_LOCKED: {
    fault: 'environment',
    advice: 'Stop the process that holds the lock, or give this node its own dataDir.',
  },
  MANAGER_DATA_FOREIGN: {
    fault: 'caller',
    advice:
      'Give this node its own dataDir; an empty one is filled from the other replicas. If you renamed the cluster on purpose, delete identity.json from the directory.',
    retry: 'useless',
  },
  MANAGER_SHARDS_MISMATCH: {
    fault: 'caller',
    advice:
      'Restart the node with the `shards` setting of the cluster. The count and the group of a shard can never change.',
    retry: 'useless',
  },
  MANAGER_AUTHORITY_UNREADABLE: {
    fault: 'environment',
    advice: 'Delete the directory of the development CA, or configure `tls`.',
    retry: 'useless',
  },
  MANAGER_AUTHORITY_UNSUITABLE: {
    fault: 'caller',
    advice: 'Pass a CA certificate and its matching private key.',
  },
  MANAGER_VOTERS_REQUIRED: {
    fault: 'caller',
    advice: 'Set `voters: { expect: 3 }`, or the same list of voters on every node, and let the nodes join.',
  },
  MANAGER_SPLIT_BRAIN: {
    fault: 'environment',
    advice:
      'Two clusters have met, and this node has fenced itself. Its data is intact. Decide which data to keep. Stop all nodes of the other side, and only then start each with an empty dataDir and `bootstrap: "never"`.',
    retry: 'useless',
  },
  MANAGER_NODE_UNKNOWN: {
    fault: 'caller',
    advice:
      'Check the spelling: `cluster status` lists the nodes. A node that the leader has already replaced needs no removal. No state changed.',
  },
  MANAGER_NOT_VOTER: {
    fault: 'caller',
    advice:
      'Call a node that has a replica, or make this node one: start it with `voters: []` and call addNode().',
  },
  MANAGER_LOG_FAILED: {
    fault: 'environment',
    advice:
      'Fix the cause, then restart this node. The cluster stays available while a majority of the voters is up.',
    retry: 'useless',
  },
  MANAGER_LOG_ENTRIES_GONE: {
    fault: 'environment',
    advice:
      'The entries were removed by log compaction or a restore. Increase raft.logTailEntries to retain more of them. To keep a copy of tables, use watch(), which recovers by itself.',
    retry: 'useless',
  },
  MANAGER_IDEMPOTENCY_KEY_REUSED: {
    fault: 'caller',
    advice: 'Use a new key for each write. A retry must have the same statement and parameters.',
  },
  MANAGER_IDEMPOTENCY_KEYS_FULL: {
    fault: 'caller',
    advice:
      'Nothing was written. Retry when keys have expired, or increase `idempotency.keysMax` of engineDatabase(). With a shorter `idempotency.retentionMs`, new keys expire sooner.',
  },
  MANAGER_IDEMPOTENCY_RESULT_EVICTED: {
    fault: 'caller',
    advice:
      'Do not repeat the write with a new key: read the data. To keep more results, increase `idempotency.resultBytesMax` of engineDatabase().',
  },
  MANAGER_NODES_OUTDATED: {
    // So that a client does not retry at one node after another until it times out.
    fault: 'caller',
    advice: 'Upgrade and start all nodes, or remove the dead ones. Then retry.',
  },
  MANAGER_WATCH_NOT_ENABLED: {
    fault: 'caller',
    advice: 'Call enableWatch() with all tables to watch, for the same shard.',
    retry: 'useless',
  },
  MANAGER_WATCH_UNSUPPORTED: {
    fault: 'caller',
    advice: 'Upgrade all nodes. The database must be sqlite(), or an engine that reports its changes.',
    retry: 'useless',
  },
  MANAGER_WATCH_REFUSED: {
    fault: 'caller',
    advice: "Watch in the node's own program, or replace its `Query` handler by `clients`.",
    retry: 'useless',
  },
  MANAGER_WATCH_FAILED: {
    fault: 'environment',
    advice: 'No replica could read the changes. Fix the cause, and resume from your last cursor.',
    retry: 'safe',
  },
  MANAGER_CHANGE_UNFINISHED: {
    fault: 'environment',
    advice:
      'The change may still commit. Repeat the call to keep waiting, or cancel an addition with removeNode() or `cluster remove`. Check that a majority of the voters is up, and that the new node is running with `voters: { expect }` or `voters: []`.',
    retry: 'safe',
  },
  MANAGER_ROSTER_CHANGED: {
    fault: 'environment',
    advice: 'Read the current Raft configuration, and propose the change again if it is still needed.',
    retry: 'useless',
  },
  MANAGER_NO_LEADER: {
    fault: 'environment',
    advice: 'Wait until a majority of the voters is up and connected.',
  },
  MANAGER_DATABASE_REQUIRED: {
    fault: 'caller',
    advice: 'Pass `database` to create(): the manager does not execute SQL itself.',
  },
  MANAGER_NO_ENDPOINT: {
    fault: 'environment',
    advice: 'Check that a node with a replica is alive and connected.',
  },
  MANAGER_GROUP_UNAVAILABLE: {
    fault: 'peer',
    advice:
      'Check `group`. To serve it, a node needs the group in `shards`, and for a client it must have no `Query` handler.',
    retry: 'useless',
  },
  MANAGER_SHARD_UNKNOWN: {
    fault: 'caller',
    advice: 'Use a shard that shards() lists, and pass the same `shards` to every node that uses it.',
  },
  MANAGER_NO_HANDLER: {
    fault: 'caller',
    advice:
      'Register a handler with onMessage() on the receiving node. The sender gets TRANSPORT_REMOTE_ERROR, with this code in remoteCode.',
    retry: 'useless',
  },
  MANAGER_MESSAGE_INVALID: { fault: 'caller', advice: 'Correct the message so that it matches its schema.' },
  MANAGER_QUERY_TIMEOUT: {
    fault: 'environment',
    advice: 'A write may have been applied. Retry it only with the same session and sequence number.',
    retry: 'unsafe',
  },
  MANAGER_WRITES_BLOCKED: {
    fault: 'environment',
    advice:
      'Nothing was written. Retry when the long write has ended: `cluster status` shows it. A longer timeout waits for it.',
    retry: 'safe',
  },
  MANAGER_WRITE_PENDING: {
    fault: 'environment',
    advice: 'Nothing was written. Retry with a longer timeout, or with none.',
    retry: 'safe',
  },
  MANAGER_REPLICA_BEHIND: {
    fault: 'environment',
    advice: 'Read from another replica, or wait until this one has caught up.',
  },
  MANAGER_QUERY_FAILED: { fault: 'environment', advice: 'See the cause.' },
  MANAGER_SESSION_EXPIRED: {
    fault: 'environment',
    advice: 'Open a new session. The outcome of the last write is unknown: read the data to find out.',
    retry: 'unsafe',
  },
  MANAGER_RATE_LIMITED: {
    fault: 'caller',
    advice: 'Reuse one session instead of opening many, or increase `sessionOpens` on the nodes.',
    retry: 'safe',
  },
  ...rightErrors,
  MANAGER_SESSION_REQUIRED: {
    fault: 'caller',
    advice: 'Send the write with a session and a sequence number.',
  },
  MANAGER_COORDINATION_REQUIRED: {
    fault: 'caller',
    advice:
      'Enable `coordination`. The control store also needs either a node with a Raft log or `coordination.etcd`.',
  },
  MANAGER_RESTART_HALTED: {
    fault: 'environment',
    advice:
      'Fix the cause named in the message, then call rollingRestart() again on any node: it resumes where it stopped.',
  },
  MANAGER_RESTART_RUNNING: {
    fault: 'caller',
    advice: 'Wait for the running restart, or abort its signal on the node that started it.',
  },
} as const satisfies Readonly<Record<string, ErrorKind>>;

/** A code of `managerErrors`. */
export type ManagerErrorCode = keyof typeof managerErrors;

/** Further details of an error. */
export type ManagerErrorDetails = ErrorDetails;

/** Creates an error of the manager, for example in a database that rejects a write while a transaction holds its lock. */
export const managerError = errorMaker<ManagerErrorCode>(managerErrors);

/** Returns a ClusterError unchanged, and wraps anything else under `code` as the cause. */
export const asClusterError = (error: unknown, code: ManagerErrorCode = 'MANAGER_INTERNAL'): ClusterError =>
  ClusterError.is(error)
    ? error
    : managerError(code, describeError(error).replace(/\.?$/, '.'), { cause: error });

/**
 * The response of a leaving node to a query from another process.
 * @param retry `unsafe` if this node may have executed the query, and a retry would execute it again.
 */
export const askAnother = (
  nodeId: string,
  retry: 'safe' | 'unsafe' = 'safe',
  stateChanged = retry === 'unsafe',
): ClusterError =>
  new ClusterError({
    code: 'MANAGER_LEFT',
    fault: 'environment',
    message: `${nodeId} is leaving and no longer accepts queries.`,
    advice: 'Retry on another node.',
    retry,
    stateChanged,
  });

/** The error of a write that was applied, but whose result cannot be returned. Every node would give the same one. */
export const resultUndeliverable = (cause: ClusterError): ClusterError =>
  new ClusterError({
    code: cause.code,
    fault: 'caller',
    message: `The statement was executed, but its result cannot be returned. ${cause.message}`,
    advice: 'Do not repeat a write: it was applied. Return less data from it, or other types.',
    retry: 'useless',
    stateChanged: true,
    cause,
  });

/**
 * The error of a call that cannot be retried because this process has closed its connections.
 * @param mayHaveRun whether an earlier attempt may have been executed.
 */
export const stoppedMeanwhile = (cause: ClusterError, mayHaveRun: boolean): ClusterError =>
  managerError('MANAGER_STOPPED', 'The connections were closed while the call was in flight.', {
    cause,
    advice: 'Create a new manager, or connect a new client.',
    retry: mayHaveRun || cause.retry === 'unsafe' ? 'unsafe' : 'safe',
  });

/**
 * The error of a call that needs a local Raft log on a node without one.
 * @param failure of the Raft log, if this node had one.
 */
export function logMissing(what: string, failure: ClusterError | null): ClusterError {
  if (failure === null)
    return managerError(
      'MANAGER_NOT_VOTER',
      `${what} needs a local Raft log, but this node is not a replica.`,
    );
  const message = `${what} needs the local Raft log, which has failed: ${failure.message}`;
  return managerError('MANAGER_LOG_FAILED', message, { cause: failure });
}

/** The refusal of a call at a fenced node. */
export const splitBrain = (): ClusterError =>
  managerError(
    'MANAGER_SPLIT_BRAIN',
    'This node refuses reads and writes: it has met a different cluster that takes precedence.',
  );

/** Converts a permission error from another node into a local one. Undefined for any other error. */
export function remotePermissionError(error: unknown): ClusterError | undefined {
  const { remoteCode: code, remoteMessage = '' } = error as { remoteCode?: unknown; remoteMessage?: string };
  return code === 'MANAGER_RIGHT_MISSING' ? managerError(code, remoteMessage, { cause: error }) : undefined;
}

/** The code of an error, which for an error of a remote handler is its `remoteCode`. */
export function codeOf(error: unknown): unknown {
  const { code, remoteCode = code } = (error ?? {}) as {
    readonly code?: unknown;
    readonly remoteCode?: unknown;
  };
  return remoteCode;
}

/** Rejects a call that needs the control store on a node with `coordination: false`. */
export function controlStoreMissing(what: string): never {
  throw managerError(
    'MANAGER_COORDINATION_REQUIRED',
    `${what} needs the control store, but \`coordination\` is false.`,
  );
}
