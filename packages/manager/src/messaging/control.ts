/** Sends and handles the control messages that `control-messages.ts` declares. */
import { ClusterError, decodeJson, encodeJson, failureOf } from '@cluster/core';
import type * as z from 'zod';
import { asClusterError } from '../errors.ts';
import type { outcomeSchema } from './control-schemas.ts';
import type { ByteResponder, MessengerComponent, PeerContext, SendOptions } from './ports.ts';

/** The encoding of a request or response. */
export interface Body<T> {
  encode(value: T): Uint8Array;
  /** @throws ClusterError `MANAGER_MESSAGE_REFUSED` */
  decode(bytes: Uint8Array): T;
}

/** A request between managers, and its response. */
export interface ControlMessage<Request, Response> {
  readonly id: number;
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
  encode: encodeJson,
  decode: (bytes) => decodeJson(schema, bytes, { expected, bytesMax }),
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
 * Sends a control message, and resolves to its response.
 * @throws ClusterError of the transport; `isUnknownType` tells whether the peer is too old for the message.
 */
export async function requestControl<Request, Response>(
  messenger: Pick<MessengerComponent, 'request'>,
  to: string,
  { id, request, response }: ControlMessage<Request, Response>,
  body: NoInfer<Request>,
  options: SendOptions,
): Promise<Response> {
  return response.decode(await messenger.request(to, id, request.encode(body), options));
}

/** Returns the error of `work` in a response, which preserves its fault and retry advice. The transport carries only code and message. */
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
