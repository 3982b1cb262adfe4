/** Sends and handles the control messages that `control-messages.ts` declares. */
import { ClusterError } from '@cluster/core';
import { decodeJson, encodeJson, failureOf } from '@cluster/core/support';
import type * as z from 'zod';
import { asClusterError, askAnother } from '../../base/errors.ts';
import type { outcomeSchema, Settled } from './control-schemas.ts';
import { openFailureSchema } from './open-schemas.ts';
import type { ByteResponder, MessengerComponent, PeerContext, SendOptions } from './ports.ts';

/** The encoding of a request or response. */
export interface Body<T> {
  encode(value: T): Uint8Array;
  /** @throws ClusterError `MANAGER_MESSAGE_REFUSED` */
  decode(bytes: Uint8Array): T;
  /** That of its JSON part, if it has one. */
  readonly schema?: z.ZodType | undefined;
}

/** A request between managers, and its response. */
export interface ControlMessage<Request, Response> {
  readonly id: number;
  /** Set while nodes of the previous release, which lack the message, can share the cluster. */
  readonly since?: '0.11';
  /** The certificate roles that may send it. */
  readonly from: readonly PeerContext['role'][];
  readonly request: Body<Request>;
  readonly response: Body<Response>;
}

/** Bytes that the feature encodes itself. */
export const raw: Body<Uint8Array> = { encode: (bytes) => bytes, decode: (bytes) => bytes };

/** No body. What a later release puts there is ignored. */
export const empty: Body<void> = { encode: () => new Uint8Array(0), decode: () => undefined };

/** @param expected names the body in the error for an invalid one. */
export const json = <Schema extends z.ZodType>(
  expected: string,
  schema: Schema,
  bytesMax = 1024,
): Body<z.output<Schema>> => ({
  schema,
  encode: encodeJson,
  decode: (bytes) => decodeJson(schema, bytes, { expected, bytesMax }),
});

/** One byte. */
export const flag: Body<boolean> = {
  encode: (isSet) => Uint8Array.of(Number(isSet)),
  decode: (bytes) => bytes[0] === 1,
};

/** A name as UTF-8; null is empty. */
export const optionalName: Body<string | null> = {
  encode: (name) => new TextEncoder().encode(name ?? ''),
  decode: (bytes) => new TextDecoder().decode(bytes) || null,
};

function joined(head: Uint8Array, separator: number, tail: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(head.length + 1 + tail.length);
  bytes.set(head);
  bytes[head.length] = separator;
  bytes.set(tail, head.length + 1);
  return bytes;
}

const prefixed = (first: number, bytes: Uint8Array): Uint8Array => joined(new Uint8Array(0), first, bytes);

/** JSON fields, a zero byte, and the bytes of `payload`. JSON contains no zero byte. */
export const withPayload = <Fields extends object>(
  fields: Body<Fields>,
): Body<Fields & { readonly payload: Uint8Array }> => ({
  schema: fields.schema,
  encode: ({ payload, ...rest }) => joined(fields.encode(rest as Fields), 0, payload),
  decode: (bytes) => {
    const end = Math.max(0, bytes.indexOf(0));
    return { ...fields.decode(bytes.subarray(0, end)), payload: new Uint8Array(bytes.subarray(end + 1)) };
  },
});

const failureBody = json('error response', openFailureSchema, 1024 * 1024);

/** The response of a handler that uses {@link settled}: 0 and the value, or 1 and the error. */
export const result = <Value>(body: Body<Value>): Body<Settled<Value>> => ({
  schema: body.schema,
  encode: (outcome) =>
    'failure' in outcome
      ? prefixed(1, failureBody.encode(outcome.failure))
      : prefixed(0, body.encode(outcome.value)),
  decode: (bytes) =>
    bytes[0] === 0
      ? { value: body.decode(bytes.subarray(1)) }
      : { failure: failureBody.decode(bytes.subarray(1)) },
});

/** Registers the handler of a control message. @param options as for `MessengerComponent.handle`. */
export function handleControl<Request, Response>(
  messenger: Pick<MessengerComponent, 'handle'>,
  { id, from, request, response }: ControlMessage<Request, Response>,
  handler: (request: Request, peer: PeerContext) => NoInfer<Response> | Promise<NoInfer<Response>>,
  options?: { readonly lent: boolean },
): void {
  const decoding: ByteResponder = async (bytes, peer) =>
    response.encode(await handler(request.decode(bytes), peer));
  // Session calls are too frequent for a second promise.
  const isRaw = Object.is(request, raw) && Object.is(response, raw);
  messenger.handle(id, from, isRaw ? (handler as unknown as ByteResponder) : decoding, options);
}

/**
 * Sends a control message, and resolves to its response. A message with `since` needs `tryControl`.
 * @throws ClusterError of the transport.
 */
export async function requestControl<Request, Response>(
  messenger: Pick<MessengerComponent, 'request'>,
  to: string,
  { id, request, response }: ControlMessage<Request, Response> & { readonly since?: never },
  body: NoInfer<Request>,
  options: SendOptions,
): Promise<Response> {
  return response.decode(await messenger.request(to, id, request.encode(body), options));
}

/** Returns the error of `work` in a response, which preserves its fault and retry advice. The transport carries only code and message. */
export async function settled<Value>(nodeId: string, work: () => Promise<Value>): Promise<Settled<Value>> {
  try {
    return { value: await work() };
  } catch (error) {
    return { failure: failureOf(errorForSender(nodeId, asClusterError(error))) };
  }
}

/** The errors of calls that this node cannot finish because it stops. */
const stopCodes: ReadonlySet<string> = new Set(['MANAGER_STOPPED', 'RAFT_STOPPED', 'TRANSPORT_CLOSED']);

/** The error as the sender of a call should see it: if this node stops, another one may still serve the call. */
export const errorForSender = (nodeId: string, error: ClusterError): ClusterError =>
  stopCodes.has(error.code)
    ? askAnother(
        nodeId,
        error.retry === 'unsafe' ? 'unsafe' : 'safe',
        error.stateChanged || error.retry === 'unsafe',
      )
    : error;

/** @throws ClusterError the one that the response carries. */
export function unwrap<Value>(response: Settled<Value>): Value {
  if ('failure' in response) throw new ClusterError(response.failure);
  return response.value;
}

/** As `settled`, in the wire format of membership changes. */
export async function orFailure(work: () => Promise<void>): Promise<z.output<typeof outcomeSchema>> {
  try {
    await work();
    return { failure: null };
  } catch (error) {
    return { failure: failureOf(asClusterError(error)) };
  }
}

/** @throws ClusterError the one that the response carries. */
export function throwIfFailed({ failure }: z.output<typeof outcomeSchema>): void {
  if (failure !== null) throw new ClusterError(failure);
}
