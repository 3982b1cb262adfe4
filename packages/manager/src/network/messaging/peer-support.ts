/** Sends a control message to a peer that may have no handler for it. */
import { codeOf } from '../../base/errors.ts';
import type { ControlMessage } from './control.ts';
import type { MessengerComponent, SendOptions } from './ports.ts';

/**
 * Why a request has no response:
 * - `unsupported`: the peer's process will never handle the message, because of its settings or its release.
 * - `failed`: any other error, including `TRANSPORT_PEER_STARTING`.
 */
export type Reply<Response> =
  | { readonly type: 'response'; readonly value: Response }
  | { readonly type: 'unsupported' | 'failed'; readonly error: unknown };

/** It never rejects. */
export async function tryControl<Request, Response>(
  messenger: Pick<MessengerComponent, 'request'>,
  to: string,
  { id, request, response }: ControlMessage<Request, Response>,
  body: NoInfer<Request>,
  options: SendOptions,
): Promise<Reply<Response>> {
  try {
    const bytes = await messenger.request(to, id, request.encode(body), options);
    return { type: 'response', value: response.decode(bytes) };
  } catch (error) {
    return { type: codeOf(error) === 'TRANSPORT_UNKNOWN_TYPE' ? 'unsupported' : 'failed', error };
  }
}

/** The response, for a caller without a fallback. @throws the error of the request, whatever its reason. */
export function orThrow<Response>(reply: Reply<Response>): Response {
  if (reply.type !== 'response') throw reply.error;
  return reply.value;
}
