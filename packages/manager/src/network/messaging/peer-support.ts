/**
 * Decides whether a peer supports a control message. No other module of the manager interprets `TRANSPORT_UNKNOWN_TYPE`.
 *
 * That error has three causes: the peer's release is older than the message, its role has no handler for it, or it runs a release
 * before 0.5 and is still starting. Since 0.5, a starting node responds with `TRANSPORT_PEER_STARTING` instead. The error is
 * therefore conclusive only for a message that no release before 0.5 has.
 */
import { codeOf } from '../../base/errors.ts';
import type { ControlMessage, Release } from './control.ts';
import { controlMessages } from './control-messages.ts';
import type { MessengerComponent, SendOptions } from './ports.ts';

type Requester = Pick<MessengerComponent, 'request'>;

/** The releases whose nodes reject messages as unknown while they start. */
const ambiguous = ['0.1', '0.2', '0.3', '0.4'] as const;

/**
 * Why a request has no response:
 * - `unsupported`: the peer's process will never handle the message.
 * - `undetermined`: the peer has no handler, but may be starting. A fallback must be safe in both cases.
 * - `failed`: any other error, including `TRANSPORT_PEER_STARTING`. It says nothing about the peer's release.
 */
type Reason<Since> = 'failed' | (Since extends (typeof ambiguous)[number] ? 'undetermined' : 'unsupported');

/** The result of a request that not every supported release handles. */
export type Reply<Response, Since extends Release = Release> =
  | { readonly type: 'response'; readonly value: Response }
  | { readonly type: Reason<Since>; readonly error: unknown };

const isUnknownType = (error: unknown): boolean => codeOf(error) === 'TRANSPORT_UNKNOWN_TYPE';

/** Classifies the error of a request. @param since the release that introduced the message. */
export function classify<Since extends Release>(error: unknown, since: Since): Reason<Since> {
  if (!isUnknownType(error)) return 'failed';
  return (ambiguous.some((release) => release === since) ? 'undetermined' : 'unsupported') as Reason<Since>;
}

/** Sends a control message that the peer may not support. It never rejects. */
export async function tryControl<Request, Response, Since extends Release>(
  messenger: Requester,
  to: string,
  { id, since, request, response }: ControlMessage<Request, Response, Since>,
  body: NoInfer<Request>,
  options: SendOptions,
): Promise<Reply<Response, Since>> {
  try {
    const bytes = await messenger.request(to, id, request.encode(body), options);
    return { type: 'response', value: response.decode(bytes) };
  } catch (error) {
    return { type: classify(error, since), error };
  }
}

/** The response, for a caller without a fallback. @throws the error of the request, whatever its reason. */
export function orThrow<Response>(reply: Reply<Response>): Response {
  if (reply.type !== 'response') throw reply.error;
  return reply.value;
}

/** Resolves an `undetermined` reply: a peer that has started lacks the message. A node before 0.3 never confirms that. */
export const hasStarted = async (messenger: Requester, to: string, options: SendOptions): Promise<boolean> =>
  (await tryControl(messenger, to, controlMessages.nodeHealth, undefined, options)).type === 'response';
