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
