/** The errors of this package. A refusal by a peer has the code that the peer gave. */
import { ClusterError, type ClusterErrorOptions, describeError, type Fault, type Retry } from '@cluster/core';
import { transportErrors } from './error-codes.ts';
import type { Refusal } from './peer/lifecycle/refusal.ts';
import type { SessionEnd } from './peer/lifecycle/session.machine.ts';

const advices: Readonly<Record<string, string>> = {
  TRANSPORT_CERTIFICATE_EXPIRED: 'Issue a new certificate, and check the clocks of both machines.',
  TRANSPORT_CERTIFICATE_NOT_YET_VALID: 'Check the clocks of both machines; the certificate begins later.',
  TRANSPORT_CERTIFICATE_UNTRUSTED:
    'Use certificates of one authority on all nodes, and give that authority as tls.ca.',
  TRANSPORT_CERTIFICATE_UNSUITABLE: 'Issue a certificate that may be used for both sides of a connection.',
  TRANSPORT_CERTIFICATE_REVOKED: 'Give the peer a certificate of the authorities that there are now.',
  TRANSPORT_CERTIFICATE_MISSING: 'Every peer needs a certificate of its own: give tls.cert and tls.key.',
  TRANSPORT_IDENTITY_MISMATCH: 'Check the addresses in the directory and the SAN URI of the certificate.',
  TRANSPORT_CLUSTER_MISMATCH: 'Give both sides the same cluster name and certificates made for it.',
  TRANSPORT_CODEC_MISMATCH: 'Run releases of the software that fit together.',
  TRANSPORT_VERSION_MISMATCH: 'Run releases of the software that fit together.',
  TRANSPORT_BOOT_ENDED: 'Give each process a name of its own: another of this name has started since.',
  TRANSPORT_SELF_DIALLED: 'Check the addresses in the directory: one of them is of this node.',
  TRANSPORT_NAME_IN_USE: 'Give each process a name of its own, and a certificate for it.',
  TRANSPORT_SESSION_ENDED: 'Try again: the next session has another name.',
  TRANSPORT_COMPRESSION_REFUSED:
    'Look into the peer: it sends compressed bytes that are not what they say, or unasked.',
  TRANSPORT_PEER_UNKNOWN: 'Wait until the directory has an address for it.',
  TRANSPORT_CONTROL_FLOOD: 'Look into the peer: it opens, resets or pings, and takes no answers.',
  TRANSPORT_WRITE_STALLED: 'Look into the peer: it takes nothing of what it is sent.',
  TRANSPORT_HANDSHAKE_CLOSED: "Look into the peer's log: it knows why.",
  TRANSPORT_MAYBE_DELIVERED: 'Repeat it only if doing it twice does no harm, or ask the peer first.',
  TRANSPORT_MESSAGE_TOO_LARGE: 'Send it in parts, or raise messageBytesMax on both sides.',
  TRANSPORT_TOO_MANY_STREAMS: 'End some, or raise streamsMax at the peer.',
  TRANSPORT_STREAM_CLOSED: 'Open another.',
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

/** A refused or failed connection, as an error of the call that wanted it. Nothing was sent. */
export const refusalError = (peer: string, { code, reason }: Refusal): ClusterError =>
  error(code, faultOf(code), 'safe', `No connection to ${peer}: ${reason}.`);

function error(
  code: string,
  fault: Fault,
  retry: Retry,
  message: string,
  advice = advices[code] ?? 'Try again later, or another node.',
): ClusterError {
  return new ClusterError({ code, fault, message, advice, retry, stateChanged: retry === 'unsafe' });
}

export const peerUnknown = (peer: string): ClusterError =>
  error('TRANSPORT_PEER_UNKNOWN', 'environment', 'safe', `There is no address for ${peer}.`);

export function maybeDelivered(
  peer: string,
  why: SessionEnd | 'it was resent too often' | 'the peer cannot be reached',
  refusal: Refusal | null,
): ClusterError {
  const reason = refusal === null ? why : `${why}: ${refusal.reason}`;
  const message = `${peer} has not answered (${reason}): the message may have been delivered.`;
  return error('TRANSPORT_MAYBE_DELIVERED', 'environment', 'unsafe', message);
}

const full = (message: string, advice: string): ClusterError =>
  error('TRANSPORT_BACKPRESSURE', 'environment', 'safe', message, advice);

export const backpressure = (peer: string, queued: number, bytes: number): ClusterError =>
  full(
    `The queue to ${peer} is full: ${queued} messages, ${bytes} bytes wait.`,
    'Send less, or wait: the peer takes less than it is given.',
  );

export const streamFull = (peer: string, bytes: number): ClusterError =>
  full(`${bytes} bytes wait in the stream to ${peer}.`, 'Wait for room before writing more.');

export function messageTooLarge(bytes: number, max: number): ClusterError {
  const message = `A message of ${bytes} bytes is over the limit of ${max}.`;
  return error('TRANSPORT_MESSAGE_TOO_LARGE', 'caller', 'useless', message);
}

export const timedOut = (peer: string, timeoutMs: number, sent: boolean): ClusterError =>
  error(
    'TRANSPORT_TIMEOUT',
    'environment',
    sent ? 'unsafe' : 'safe',
    `No answer from ${peer} within ${timeoutMs} ms${sent ? '; the message may have been delivered' : ''}.`,
    sent
      ? 'Repeat it only if doing it twice does no harm.'
      : 'It was never sent: try again, or another node.',
  );

export const aborted = (peer: string, sent: boolean): ClusterError =>
  error(
    'TRANSPORT_ABORTED',
    'caller',
    sent ? 'unsafe' : 'safe',
    `The call to ${peer} was aborted${sent ? ' after it was sent' : ' before it was sent'}.`,
    'The caller asked for it.',
  );

export const transportClosed = (sent = false): ClusterError =>
  error(
    'TRANSPORT_CLOSED',
    'caller',
    sent ? 'unsafe' : 'safe',
    `The transport was closed${sent ? ': the message may have been delivered' : ''}.`,
    'Start a new one.',
  );

export function tooManyStreams(peer: string, max: number): ClusterError {
  const message = `There are ${max} streams open to ${peer}, and it takes no more.`;
  return error('TRANSPORT_TOO_MANY_STREAMS', 'caller', 'safe', message);
}

export function streamClosed(peer: string): ClusterError {
  const message = `The stream to ${peer} has ended or was reset: nothing more can be written to it.`;
  return error('TRANSPORT_STREAM_CLOSED', 'caller', 'useless', message);
}

export const writeAfterHandler = (peer: string): ClusterError =>
  error(
    'TRANSPORT_STREAM_CLOSED',
    'caller',
    'useless',
    `Cannot write to the stream to ${peer}: it was ended when its async handler returned.`,
    'Await all writes in the handler, or pass { keepOpen: true } to handleStream.',
  );

const overAdvice = 'What was written may have been read in part, or not at all.';

/** The whole stream is over. */
const streamOver = (code: string, fault: Fault, message: string): ClusterError =>
  error(code, fault, 'unsafe', message, overAdvice);

export const streamAborted = (peer: string): ClusterError =>
  streamOver('TRANSPORT_ABORTED', 'caller', `The stream with ${peer} was aborted.`);

export const streamTimedOut = (peer: string, timeoutMs: number): ClusterError =>
  streamOver(
    'TRANSPORT_TIMEOUT',
    'environment',
    `The stream with ${peer} was not over within ${timeoutMs} ms.`,
  );

/** A stream is gone before both sides had ended it. `code` says why. @param byPeer the code is that of the peer. */
export function streamReset(peer: string, { code, reason }: Refusal, byPeer = false): ClusterError {
  const message = `The stream with ${peer} was reset: ${reason}.`;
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
    `The stream with ${peer} was reset instead of ended, because its last write had been refused.`,
  );

/** The peer has closed its half of reading. */
export const streamUnread = (peer: string): ClusterError =>
  error(
    'TRANSPORT_STREAM_CANCELLED',
    'peer',
    'useless',
    `${peer} reads no more of the stream: what it had not read is dropped.`,
    'Stop writing. What the peer sends can still be read.',
  );

export const streamNotRead = (peer: string): ClusterError =>
  error(
    'TRANSPORT_STREAM_CLOSED',
    'caller',
    'useless',
    `The stream with ${peer} is not read any more: its reader was cancelled, or its handler has returned.`,
    'Read all that you need before the handler returns.',
  );

/** Ends one wait; the stream goes on. @param taken the bytes were taken, and are sent all the same. */
function waitOver(code: string, fault: Fault, message: string, taken: boolean): ClusterError {
  const remark = taken ? ': what was written goes all the same' : '';
  const advice = 'The stream goes on, and nothing of it is lost.';
  return error(code, fault, taken ? 'useless' : 'safe', `${message}${remark}.`, advice);
}

export const waitAborted = (peer: string, taken: boolean): ClusterError =>
  waitOver('TRANSPORT_ABORTED', 'caller', `Waiting for the stream with ${peer} was aborted`, taken);

export const waitTimedOut = (peer: string, timeoutMs: number, taken: boolean): ClusterError =>
  waitOver(
    'TRANSPORT_TIMEOUT',
    'environment',
    `The stream with ${peer} did not go on within ${timeoutMs} ms`,
    taken,
  );

/** The peer's handler failed, or has reset its stream. `remoteCode` is the code that it gave. */
export class RemoteHandlerError extends ClusterError {
  readonly remoteCode: string;
  readonly remoteMessage: string;

  /** @param more for streams, whose errors have the code of the peer as their own, too. */
  constructor(peer: string, code: string, message: string, more: Partial<ClusterErrorOptions> = {}) {
    super({
      code: 'TRANSPORT_REMOTE_ERROR',
      fault: 'peer',
      message: `${peer} answered with ${code}: ${message}`,
      advice: 'See the code of the remote error.',
      retry: 'unsafe',
      stateChanged: true,
      ...more,
    });
    this.remoteCode = code;
    this.remoteMessage = message;
  }
}

/** What a handler threw, with a code: its own, or a general one. */
export function handlerError(error: unknown): ClusterError {
  if (ClusterError.is(error)) return error;
  const code = (error as { code?: unknown } | null)?.code;
  return new ClusterError({
    code: typeof code === 'string' && code !== '' ? code : 'HANDLER_FAILED',
    fault: 'bug',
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

/** A code as the label of a metric: a peer's own words must not make new series. */
export const reasonLabel = (code: string): string =>
  Object.hasOwn(transportErrors, code) ? code.slice('TRANSPORT_'.length).toLowerCase() : 'other';
