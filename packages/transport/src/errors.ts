/** The errors of this package. A refusal by a peer has the code that the peer gave. */
import { ClusterError, type ClusterErrorOptions, type Fault, type Retry } from '@cluster/core';
import { describeError, formatDuration, type Optional, withoutUndefined } from '@cluster/core/support';
import { transportErrors } from './error-codes.ts';
import type { Refusal } from './peer/lifecycle/refusal.ts';
import type { SessionEnd } from './peer/lifecycle/session.machine.ts';

const advices: Readonly<Record<string, string>> = {
  TRANSPORT_CERTIFICATE_EXPIRED: 'Issue a new certificate, and check the clocks of both machines.',
  TRANSPORT_CERTIFICATE_NOT_YET_VALID: 'Check the clocks of both hosts.',
  TRANSPORT_CERTIFICATE_UNTRUSTED: 'Issue all certificates from one CA, and pass that CA as tls.ca.',
  TRANSPORT_CERTIFICATE_UNSUITABLE:
    'Issue a certificate with the serverAuth and clientAuth extended key usages.',
  TRANSPORT_CERTIFICATE_REVOKED: 'Issue a new certificate from a trusted CA.',
  TRANSPORT_CERTIFICATE_MISSING: 'Every peer needs its own certificate: set tls.cert and tls.key.',
  TRANSPORT_IDENTITY_MISMATCH: 'Check the addresses in the directory and the SAN URI of the certificate.',
  TRANSPORT_CLUSTER_MISMATCH: 'Use the same clusterName on both sides, with certificates issued for it.',
  TRANSPORT_CODEC_MISMATCH: 'Run compatible versions on both nodes.',
  TRANSPORT_VERSION_MISMATCH: 'Upgrade the older side, one release at a time.',
  TRANSPORT_BOOT_ENDED: 'Give each process a unique node ID. A newer process uses this one.',
  TRANSPORT_SELF_DIALLED: 'Check the addresses in the directory: one of them points to this node.',
  TRANSPORT_NAME_IN_USE: 'Give each process a unique node ID and its own certificate.',
  TRANSPORT_SESSION_ENDED: 'Retry. The next attempt starts a new session.',
  TRANSPORT_COMPRESSION_REFUSED: 'Check the peer: it sends invalid or unnegotiated compressed messages.',
  TRANSPORT_PEER_UNKNOWN: 'Check the node ID, and add its address to `peers` or the directory.',
  TRANSPORT_CONTROL_FLOOD:
    'Check the peer: it opens or resets streams, or pings, without reading the responses.',
  TRANSPORT_WRITE_STALLED: 'Check the peer: it is not reading from its socket.',
  TRANSPORT_HANDSHAKE_CLOSED: 'The log of the peer has the reason.',
  TRANSPORT_MAYBE_DELIVERED: 'Retry only if the operation is idempotent, or check its outcome first.',
  TRANSPORT_MESSAGE_TOO_LARGE: 'Use a stream, or raise messageBytesMax on both sides.',
  TRANSPORT_TOO_MANY_STREAMS: 'Close some streams, or raise streamsMax on the peer.',
  TRANSPORT_STREAM_CLOSED: 'Open a new stream.',
};

const environmental = new Set([
  'TRANSPORT_CONNECT_FAILED',
  'TRANSPORT_CONNECTION_LOST',
  'TRANSPORT_PEER_UNREACHABLE',
  'TRANSPORT_PEER_SILENT',
  'TRANSPORT_WRITE_STALLED',
  'TRANSPORT_CONNECTION_IDLE',
  'TRANSPORT_KEYS_EXHAUSTED',
  'TRANSPORT_HANDSHAKE_TIMEOUT',
  'TRANSPORT_PEER_LEFT',
  'TRANSPORT_PEER_UNKNOWN',
  'TRANSPORT_SESSION_LOST',
]);

const faultOf = (code: string): Fault => (environmental.has(code) ? 'environment' : 'peer');

/** A refused or failed connection, as an error of the call that needed it. Nothing was sent. */
export const refusalError = (peer: string, { code, reason }: Refusal): ClusterError =>
  error(code, faultOf(code), 'safe', `No connection to ${peer}: ${reason}.`);

/** The peer was refused while the call was in flight. */
export const refusedAfterSending = (peer: string, { code, reason }: Refusal): ClusterError =>
  error(code, faultOf(code), 'unsafe', `Closed the connection to ${peer}: ${reason}.`);

function error(
  code: string,
  fault: Fault,
  retry: Retry,
  message: string,
  advice = advices[code] ?? 'Retry later, or use another node.',
): ClusterError {
  return new ClusterError({ code, fault, message, advice, retry, stateChanged: retry === 'unsafe' });
}

export const peerUnknown = (peer: string): ClusterError =>
  error('TRANSPORT_PEER_UNKNOWN', 'environment', 'safe', `No address is known for ${peer}.`);

/** Why a sent message has no known outcome. The keys are identifiers that stored traces contain. */
export const lossReasons = {
  'the peer began anew': 'the peer restarted or lost the session',
  'it was not resumed in time': 'the session was not resumed within resumeTimeoutMs',
  'the peer left': 'the peer shut down',
  retries: 'it was retransmitted retriesMax times',
  unreachable: 'the peer cannot be reached',
} as const satisfies Record<SessionEnd | 'retries' | 'unreachable', string>;

export function maybeDelivered(
  peer: string,
  why: keyof typeof lossReasons,
  refusal: Refusal | null,
): ClusterError {
  const reason = refusal === null ? lossReasons[why] : `${lossReasons[why]}: ${refusal.reason}`;
  const message = `No response from ${peer} (${reason}): the message may have been delivered.`;
  return error('TRANSPORT_MAYBE_DELIVERED', 'environment', 'unsafe', message);
}

const full = (message: string, advice: string): ClusterError =>
  error('TRANSPORT_BACKPRESSURE', 'environment', 'safe', message, advice);

export const backpressure = (peer: string, queued: number, bytes: number): ClusterError =>
  full(
    `The send queue to ${peer} is full: ${queued} messages, ${bytes} bytes.`,
    'Send more slowly, or await ready() first.',
  );

export const streamFull = (peer: string, bytes: number): ClusterError =>
  full(`The send queue of the stream to ${peer} is full: ${bytes} bytes.`, 'Await each write.');

export function messageTooLarge(bytes: number, max: number): ClusterError {
  const message = `A message of ${bytes} bytes exceeds the limit of ${max} bytes.`;
  return error('TRANSPORT_MESSAGE_TOO_LARGE', 'caller', 'useless', message);
}

export const timedOut = (peer: string, timeoutMs: number, sent: boolean): ClusterError =>
  error(
    'TRANSPORT_TIMEOUT',
    'environment',
    sent ? 'unsafe' : 'safe',
    `No response from ${peer} within ${formatDuration(timeoutMs)}${sent ? '; the message may have been delivered' : ''}.`,
    sent ? 'Retry only if the operation is idempotent.' : 'It was not sent. Retry, or use another node.',
  );

export const aborted = (peer: string, sent: boolean): ClusterError =>
  error(
    'TRANSPORT_ABORTED',
    'caller',
    sent ? 'unsafe' : 'safe',
    `The call to ${peer} was aborted${sent ? ' after it was sent' : ' before it was sent'}.`,
    'The AbortSignal of the call fired.',
  );

export const transportClosed = (sent = false): ClusterError =>
  error(
    'TRANSPORT_CLOSED',
    'caller',
    sent ? 'unsafe' : 'safe',
    `The transport was closed${sent ? ': the message may have been delivered' : ''}.`,
    'Start a new transport.',
  );

export const notConnectedInDrain = (peer: string): ClusterError =>
  error(
    'TRANSPORT_CLOSED',
    'caller',
    'safe',
    `The transport is stopping, and has no connection to ${peer}.`,
    'A stopping transport does not dial. Connect to the peers that handlers need beforehand, for example with ping().',
  );

export function tooManyStreams(peer: string, max: number): ClusterError {
  const message = `Cannot open a stream to ${peer}: its limit of ${max} open streams is reached.`;
  return error('TRANSPORT_TOO_MANY_STREAMS', 'caller', 'safe', message);
}

export function streamClosed(peer: string): ClusterError {
  const message = `Cannot write to the stream to ${peer}: it has ended or was reset.`;
  return error('TRANSPORT_STREAM_CLOSED', 'caller', 'useless', message);
}

/** @param cause the reason that `writable.abort()` was given. */
export const streamResetHere = (peer: string, cause?: unknown): ClusterError =>
  new ClusterError({
    code: 'TRANSPORT_STREAM_CLOSED',
    fault: 'caller',
    message: `The stream with ${peer} was reset by this side.`,
    advice: overAdvice,
    cause,
  });

export const writeAfterHandler = (peer: string): ClusterError =>
  error(
    'TRANSPORT_STREAM_CLOSED',
    'caller',
    'useless',
    `Cannot write to the stream to ${peer}: it was ended when its async handler returned.`,
    'Await all writes in the handler, or pass { keepOpen: true } to handleStream.',
  );

const overAdvice = 'The peer may have received only part of the data.';

/** An error that ends the whole stream. */
const streamOver = (code: string, fault: Fault, message: string): ClusterError =>
  error(code, fault, 'unsafe', message, overAdvice);

export const streamAborted = (peer: string): ClusterError =>
  streamOver('TRANSPORT_ABORTED', 'caller', `The stream with ${peer} was aborted.`);

export const streamTimedOut = (peer: string, timeoutMs: number): ClusterError =>
  streamOver(
    'TRANSPORT_TIMEOUT',
    'environment',
    `The stream with ${peer} did not finish within ${formatDuration(timeoutMs)}.`,
  );

/** A stream was reset before both sides had ended it. `code` says why. @param byPeer whether the code comes from the peer. */
export function streamReset(peer: string, { code, reason }: Refusal, byPeer = false): ClusterError {
  const message = `The stream with ${peer} was reset: ${reason}${reason.endsWith('.') ? '' : '.'}`;
  if (!byPeer) return streamOver(code, faultOf(code), message);
  return new RemoteHandlerError(peer, code, reason, {
    code,
    fault: faultOf(code),
    message,
    advice: overAdvice,
  });
}

/** The last write was refused, and then the stream was ended. */
export const streamTorn = (peer: string): ClusterError =>
  streamOver(
    'TRANSPORT_BACKPRESSURE',
    'caller',
    `The stream with ${peer} was reset instead of ended, because its last write was rejected.`,
  );

/** The peer has stopped reading. */
export const streamUnread = (peer: string): ClusterError =>
  error(
    'TRANSPORT_STREAM_CANCELLED',
    'peer',
    'useless',
    `${peer} has stopped reading the stream, and its unread data was dropped.`,
    'Stop writing. You can still read from the stream.',
  );

export const streamNotRead = (peer: string): ClusterError =>
  error(
    'TRANSPORT_STREAM_CLOSED',
    'caller',
    'useless',
    `Cannot read from the stream with ${peer}: reading was cancelled, or the handler has returned.`,
    'Finish reading before the handler returns, or pass { keepOpen: true } to handleStream.',
  );

/** Ends one wait; the stream stays open. @param taken the bytes were accepted, and are still sent. */
function waitOver(code: string, fault: Fault, message: string, taken: boolean): ClusterError {
  const remark = taken ? ': the written bytes will still be sent' : '';
  const advice = 'The stream is still open, and no data was lost.';
  return error(code, fault, taken ? 'useless' : 'safe', `${message}${remark}.`, advice);
}

export const waitAborted = (peer: string, taken: boolean): ClusterError =>
  waitOver('TRANSPORT_ABORTED', 'caller', `Waiting for the stream with ${peer} was aborted`, taken);

export const waitTimedOut = (peer: string, timeoutMs: number, taken: boolean): ClusterError =>
  waitOver(
    'TRANSPORT_TIMEOUT',
    'environment',
    `The stream with ${peer} made no progress within ${formatDuration(timeoutMs)}`,
    taken,
  );

/** The remote handler failed or reset its stream. `remoteCode` is the code of its error. */
export class RemoteHandlerError extends ClusterError {
  readonly remoteCode: string;
  readonly remoteMessage: string;

  /** @param more for streams, whose errors also use the peer's code as their own. */
  constructor(peer: string, code: string, message: string, more: Optional<ClusterErrorOptions> = {}) {
    super({
      code: 'TRANSPORT_REMOTE_ERROR',
      fault: 'peer',
      message: `${peer} answered with ${code}: ${message}`,
      advice:
        code === 'HANDLER_FAILED'
          ? "The application's handler of this message threw: correct the handler, or the message."
          : 'See the code of the remote error.',
      retry: 'unsafe',
      stateChanged: true,
      ...(code === 'TRANSPORT_PEER_STOPPING' && {
        advice: 'Retry on another node.',
        retry: 'safe',
        stateChanged: false,
      }),
      ...withoutUndefined(more),
    });
    this.remoteCode = code;
    this.remoteMessage = message;
  }
}

/** Converts what a handler threw to a ClusterError. It keeps the error's own `code`, or else uses `HANDLER_FAILED`. */
export function handlerError(error: unknown): ClusterError {
  if (ClusterError.is(error)) return error;
  const code = (error as { code?: unknown } | null)?.code;
  return new ClusterError({
    code: typeof code === 'string' && code !== '' ? code : 'HANDLER_FAILED',
    fault: 'caller',
    message: describeError(error),
    advice: 'The handler of this message threw.',
    cause: error,
  });
}

export const bug = (cause: unknown): ClusterError =>
  new ClusterError({
    code: 'TRANSPORT_BUG',
    fault: 'bug',
    message: 'The transport stopped: its core threw.',
    advice: 'This is a bug: please report it with the trace.',
    cause,
  });

/** A code as a metric label: strings from a peer must not create new series. */
export const reasonLabel = (code: string): string =>
  Object.hasOwn(transportErrors, code) ? code.slice('TRANSPORT_'.length).toLowerCase() : 'other';
