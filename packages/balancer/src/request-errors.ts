/** Classifies the errors of requests: those of Node's sockets, of `fetch` and of `@cluster/transport`, also when they are wrapped. */
import { ClusterError } from '@cluster/core';
import { hashText } from '@cluster/core/support';

/** The fields that errors may have. A request can throw any value. */
type Fields = Readonly<Partial<Record<string, unknown>>>;

const fieldsOf = (error: unknown): Fields => (error ?? {}) as Fields;

/** Bounds a chain of causes, which may be cyclic. */
const depthMax = 8;
const connectCalls = new Set<unknown>(['connect', 'getaddrinfo']);
const connectCodes = new Set<unknown>([
  'ECONNREFUSED',
  'ENOTFOUND',
  'EAI_AGAIN',
  'ERR_SOCKET_CONNECTION_TIMEOUT',
  'UND_ERR_CONNECT_TIMEOUT',
]);
const noResponseCodes = /^(?:ECONNRESET$|EPIPE$|ETIMEDOUT$|UND_ERR_|TRANSPORT_|BALANCER_ATTEMPT_TIMEOUT$)/;

const isConnectError = ({ code, syscall }: Fields): boolean =>
  connectCalls.has(syscall) || connectCodes.has(code);

/** Whether the error proves that the request to this endpoint had no effect, so that any request may be retried. */
export function wasNotSent(error: unknown, nodeId: string, depth = 0): boolean {
  // Its cause may be a failed reconnect, after the request was sent.
  if (ClusterError.is(error)) return error.retry === 'safe';
  if (depth === depthMax) return false;
  const fields = fieldsOf(error);
  const { cause, errors } = fields;
  // Before the code, because Node gives an `AggregateError` the code of its first error.
  if (Array.isArray(errors))
    return errors.length > 0 && errors.every((one) => wasNotSent(one, nodeId, depth + 1));
  if (isConnectError(fields)) return !isElsewhere(fields, nodeId);
  return cause !== undefined && wasNotSent(cause, nodeId, depth + 1);
}

/** The request is invalid, so that every endpoint would fail it. */
const invalidRequestCodes =
  /^(?:UND_ERR_(?:INVALID_ARG|NOT_SUPPORTED|REQ_CONTENT_LENGTH_MISMATCH|CLOSED|DESTROYED)|ERR_INVALID_\w+)$/;
/** The TLS handshake has failed, which precedes the request. */
const handshakeCodes =
  /^(?:ERR_TLS_CERT_ALTNAME_INVALID|ERR_SSL_(?:WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG)|CERT_\w+|UNABLE_TO_\w+|\w*SELF_SIGNED_CERT\w*)$/;

/**
 * Classifies an error of Node's `fetch`.
 * @returns `connect` if the last request was not sent; `unknown` if it may have been; null if the error is not the endpoint's fault.
 */
export function fetchFaultOf(error: unknown, nodeId: string): 'connect' | 'unknown' | null {
  // Invalid arguments have other messages.
  if (!(error instanceof TypeError) || error.message !== 'fetch failed') return null;
  const cause = fieldsOf(error.cause);
  const code = textOf(cause['code']);
  // The Fetch standard blocks some ports.
  if (wasNotSent(cause, nodeId) || handshakeCodes.test(code) || cause['message'] === 'bad port')
    return 'connect';
  // A plain error without a code is a rule of the standard, such as the limit on redirects.
  if (code === '' && cause['name'] === 'Error') return null;
  // This failure to connect was to another server.
  return invalidRequestCodes.test(code) || isConnectError(cause) ? null : 'unknown';
}

/** `fetch` follows redirects, so a failure to connect to another server may come after the endpoint has executed the request. */
function isElsewhere({ address, hostname, port }: Fields, nodeId: string): boolean {
  const url = /^https?:/i.test(nodeId) ? URL.parse(nodeId) : null;
  if (url === null) return false;
  const ownPort = Number(url.port || (url.protocol === 'https:' ? 443 : 80));
  const ownHost = url.hostname.replaceAll(/[[\]]/g, '');
  const host = hostname ?? (/^[\d.]+$|:/.test(ownHost) ? address : undefined);
  return (port ?? ownPort) !== ownPort || (host ?? ownHost) !== ownHost;
}

/**
 * The kind of an error that an endpoint has returned, as one of 31 bits; undefined if the endpoint did not respond. Messages are not
 * compared, because they often name the request.
 */
export function errorKindOf(error: unknown): number | undefined {
  if (error === undefined) return undefined;
  let kind: unknown;
  for (let one: unknown = error, depth = 0; one != null && depth < depthMax; depth++) {
    const fields = fieldsOf(one);
    const { code, name, remoteCode, status, statusCode } = fields;
    const hasNoResponse =
      isConnectError(fields) || name === 'TimeoutError' || noResponseCodes.test(textOf(code));
    if (remoteCode === undefined && hasNoResponse) return undefined;
    kind ??= remoteCode ?? status ?? statusCode ?? code;
    one = ClusterError.is(one) ? null : fields['cause'];
  }
  return 1 << ((hashText(textOf(kind ?? fieldsOf(error)['name'])) >>> 0) % 31);
}

const textOf = (value: unknown): string =>
  typeof value === 'string' || typeof value === 'number' ? String(value) : '';
