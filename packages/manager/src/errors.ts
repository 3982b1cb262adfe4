/** The errors of the manager. An error of a sibling package keeps its own code. */
import {
  ClusterError,
  describeError,
  type ErrorDetails,
  type ErrorKind,
  errorMaker,
  rightErrors,
  sharedErrors,
} from '@cluster/core';
import { leasesErrors } from '@cluster/leases';
import { sessionsErrors } from '@cluster/sessions';
import { transactionsErrors } from '@cluster/transactions';

/** Every code of this package, whose fault it is, and what to do. The reference page is generated from it. */
export const managerErrors = {
  ...sharedErrors,
  ...leasesErrors,
  ...sessionsErrors,
  ...transactionsErrors,
  MANAGER_NOT_RUNNING: { fault: 'caller', advice: 'Call start() and wait for it first.' },
  MANAGER_ALREADY_STARTED: { fault: 'caller', advice: 'A manager starts once: create() another one.' },
  MANAGER_LEFT: { fault: 'caller', advice: 'This node has left: create() a new manager to come back.' },
  MANAGER_FAILED: {
    fault: 'environment',
    advice: 'See the cause; stop() it and create() a new one.',
    retry: 'useless',
  },
  MANAGER_NAME_LOST: {
    fault: 'environment',
    advice:
      'Give each process a nodeId and a certificate of its own. If the other one is to follow this one, end this process.',
    retry: 'useless',
  },
  MANAGER_LEAVE_CUT_SHORT: {
    fault: 'environment',
    advice:
      'The node has left all the same: stop() it. Raise leaveTimeoutMs, and what ends the process after it, such as terminationGracePeriodSeconds.',
    retry: 'useless',
  },
  MANAGER_JOIN_IN_PROGRESS: { fault: 'caller', advice: 'Wait for the join under way, or abort its signal.' },
  MANAGER_JOIN_FAILED: {
    fault: 'environment',
    advice:
      'Check that a seed is running, reachable, and has the same cluster name, authority and gossip keys.',
  },
  MANAGER_ADMIN_UNAVAILABLE: {
    fault: 'environment',
    advice: 'Choose another port in `admin.bind`, or leave it out.',
  },
  MANAGER_TLS_REQUIRED: {
    fault: 'caller',
    advice: 'Give tls {ca, cert, key}; only a loopback bind may use the development authority.',
  },
  MANAGER_CERTIFICATE_UNREADABLE: {
    fault: 'environment',
    advice: 'Give PEM text or the path of a readable PEM file.',
  },
  MANAGER_CERTIFICATE_MISMATCH: {
    fault: 'caller',
    advice: 'Names in certificates have letters, digits, dots, underscores and hyphens, at most 128.',
  },
  MANAGER_CONNECT_FAILED: {
    fault: 'environment',
    advice: 'Check that one of the nodes runs at the address given.',
  },
  MANAGER_PEER_LOST: {
    fault: 'environment',
    advice:
      'It may have done what it was asked: repeat it only with the same session and sequence, or if it only reads.',
    retry: 'unsafe',
  },
  MANAGER_DATA_UNREADABLE: {
    fault: 'environment',
    advice: 'Give a dataDir this user may read and write.',
    retry: 'useless',
  },
  MANAGER_COPY_DIFFERS: {
    fault: 'environment',
    advice:
      'Compare this database with those of other nodes. Stop the node that is wrong and start it with an empty data folder: it gets the data of the others.',
    retry: 'useless',
  },
  MANAGER_BACKUP_FAILED: {
    fault: 'environment',
    advice: 'The message says what stood in the way. An older backup under this name is still there.',
  },
  MANAGER_DATA_LOCKED: {
    fault: 'environment',
    advice: 'Stop the process that holds it, or give this node a dataDir of its own.',
  },
  MANAGER_DATA_FOREIGN: {
    fault: 'caller',
    advice:
      'Give this node a dataDir of its own: an empty one is filled by the others. Where the cluster was renamed on purpose, remove identity.json from the folder.',
    retry: 'useless',
  },
  MANAGER_AUTHORITY_UNREADABLE: {
    fault: 'environment',
    advice: 'Remove the development authority folder, or give tls of your own.',
    retry: 'useless',
  },
  MANAGER_AUTHORITY_UNSUITABLE: {
    fault: 'caller',
    advice: 'Give the certificate of an authority, and the key that was made with it.',
  },
  MANAGER_VOTERS_REQUIRED: {
    fault: 'caller',
    advice: 'Name the voters of the replicated log in `voters`, the same list on every node.',
  },
  MANAGER_NOT_VOTER: {
    fault: 'caller',
    advice:
      'Call a member of the replicated log, or add this node: start it with `voters: []`, and addNode().',
  },
  MANAGER_LOG_FAILED: {
    fault: 'environment',
    advice: 'Mend the cause, then restart this node. Other nodes go on while a majority of the voters does.',
    retry: 'useless',
  },
  MANAGER_CHANGES_GONE: {
    fault: 'environment',
    advice:
      'Copy the state as it is, and go on behind the index it was read at. Raise raft.logTailEntries to be able to come back later.',
    retry: 'useless',
  },
  MANAGER_CHANGE_UNFINISHED: {
    fault: 'environment',
    advice:
      'It may still happen: repeat the call to go on waiting, or removeNode() to take an addition back. Check that a majority of the voters runs, and that the node does, with `voters: []`.',
    retry: 'safe',
  },
  MANAGER_ROSTER_CHANGED: {
    fault: 'environment',
    advice: 'Look at the roster as it is now, and propose what still makes sense.',
    retry: 'useless',
  },
  MANAGER_NO_LEADER: {
    fault: 'environment',
    advice: 'Wait until a majority of the voters is up and connected.',
  },
  MANAGER_DATABASE_REQUIRED: {
    fault: 'caller',
    advice: 'Give `database` to create(): the manager executes no SQL itself.',
  },
  MANAGER_NO_ENDPOINT: {
    fault: 'environment',
    advice: 'No node that could serve the query is alive and connected.',
  },
  MANAGER_NO_HANDLER: {
    fault: 'caller',
    advice:
      'Register one with onMessage() on the receiving node. The sender gets TRANSPORT_REMOTE_ERROR, with this code in remoteCode.',
    retry: 'useless',
  },
  MANAGER_MESSAGE_INVALID: { fault: 'caller', advice: 'Build the message as its schema says.' },
  MANAGER_QUERY_TIMEOUT: {
    fault: 'environment',
    advice: 'A write may have been applied: repeat it with the same session and sequence.',
    retry: 'unsafe',
  },
  MANAGER_REPLICA_BEHIND: {
    fault: 'environment',
    advice: 'Ask another replica, or wait until this one has caught up.',
  },
  MANAGER_QUERY_FAILED: { fault: 'environment', advice: 'See the cause.' },
  MANAGER_SESSION_EXPIRED: {
    fault: 'environment',
    advice: 'Open a new session; whether the last write was applied is unknown: read it back.',
    retry: 'unsafe',
  },
  MANAGER_RATE_LIMITED: {
    fault: 'caller',
    advice: 'Keep using one session instead of opening many, or raise sessionOpens on the nodes.',
    retry: 'safe',
  },
  ...rightErrors,
  MANAGER_SESSION_REQUIRED: { fault: 'caller', advice: 'Send a write with a session and sequence.' },
  MANAGER_COORDINATION_REQUIRED: {
    fault: 'caller',
    advice:
      'Leave `coordination` on, and see that the cluster has a replicated log, or give `coordination.etcd`.',
  },
  MANAGER_RESTART_HALTED: {
    fault: 'environment',
    advice: 'See the message. Mend it and call rollingRestart() again, at any node: it goes on from there.',
  },
  MANAGER_RESTART_RUNNING: {
    fault: 'caller',
    advice: 'Wait for it, or abort its signal at the node that began it.',
  },
  NOT_AVAILABLE: { fault: 'caller', advice: 'Nothing gives this code any more: everything is built.' },
} as const satisfies Readonly<Record<string, ErrorKind>>;

/** A code of `managerErrors`. */
export type ManagerErrorCode = keyof typeof managerErrors;

/** Further details of an error. */
export type ManagerErrorDetails = ErrorDetails;

/** An error of the manager, e.g. for a database that refuses a write while a transaction holds its data. */
export const managerError = errorMaker<ManagerErrorCode>(managerErrors);

/** A ClusterError as it is; anything else wrapped under `code` with its cause kept. */
export const asClusterError = (error: unknown, code: ManagerErrorCode = 'MANAGER_INTERNAL'): ClusterError =>
  ClusterError.is(error) ? error : managerError(code, `${describeError(error)}.`, { cause: error });

/**
 * What a node that goes answers to a query of another process, whose fault that is not.
 * @param retry whether this node may have carried out the query.
 */
export const askAnother = (nodeId: string, retry: 'safe' | 'unsafe' = 'safe'): ClusterError =>
  new ClusterError({
    code: 'MANAGER_LEFT',
    fault: 'environment',
    message: `${nodeId} takes no queries any more.`,
    advice: 'Ask another node.',
    retry,
    stateChanged: retry === 'unsafe',
  });

/**
 * The error after this process has closed its connections, when no other node can be asked.
 * @param mayHaveRun whether an earlier attempt may have been executed.
 */
export const stoppedMeanwhile = (cause: ClusterError, mayHaveRun: boolean): ClusterError =>
  managerError('MANAGER_STOPPED', 'The connections were closed while the call was under way.', {
    cause,
    advice: 'create() another manager, or connect() another client.',
    retry: mayHaveRun || cause.retry === 'unsafe' ? 'unsafe' : 'safe',
  });

/**
 * The error of a call that needs a log on this node, where there is none.
 * @param failure of the log, if this node had one.
 */
export function logMissing(what: string, failure: ClusterError | null): ClusterError {
  if (failure === null)
    return managerError('MANAGER_NOT_VOTER', `${what} needs a replicated log on this node.`);
  const message = `${what} needs the replicated log of this node, which has failed: ${failure.message}`;
  return managerError('MANAGER_LOG_FAILED', message, { cause: failure });
}

/** Methods of the public API that this version does not implement, by name. There are none now. */
export const notAvailable: Readonly<Record<string, string>> = {};

/** A method that is declared but not implemented; there is none. */
export type UnavailableMethod = keyof typeof notAvailable;

/** Converts a permission error from another node into a local one. Undefined for any other error. */
export function remotePermissionError(error: unknown): ClusterError | undefined {
  const { remoteCode: code, remoteMessage = '' } = error as { remoteCode?: unknown; remoteMessage?: string };
  return code === 'MANAGER_RIGHT_MISSING' ? managerError(code, remoteMessage, { cause: error }) : undefined;
}

/** Rejects a call that needs the control store on a node with `coordination: false`. */
export function controlStoreMissing(what: string): never {
  throw managerError(
    'MANAGER_COORDINATION_REQUIRED',
    `${what} needs the control store, but \`coordination\` is false.`,
  );
}
