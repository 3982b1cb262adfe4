/**
 * A node forwards a call in a `forwarded…` message if the plain one would lose something: the client for which it acts, a
 * statement beyond the limits of a `Query`, that the caller waits longer than this attempt, or the cluster that a gateway means.
 */
import { codeOf } from '../../base/errors.ts';
import { unwrap } from './control.ts';
import { controlMessages } from './control-messages.ts';
import { queryResultOf } from './group-calls.ts';
import type { MessageOf } from './messages.ts';
import { type Reply, tryControl } from './peer-support.ts';
import type { MessengerComponent, SendOptions } from './ports.ts';
import { needsWideCodec, wideCodec } from './query-wire.ts';

type Result = Promise<MessageOf<'QueryResult'>>;
type Call = SendOptions & {
  readonly client?: string | undefined;
  readonly isShortened?: boolean | undefined;
};

/** The response, or null if the request was too large to send: the plain message has its own error for that. @throws any other error. */
export function unlessTooLarge<Response>(reply: Reply<Response>): Response | null {
  if (reply.type === 'response') return reply.value;
  if (codeOf(reply.error) === 'TRANSPORT_MESSAGE_TOO_LARGE') return null;
  throw reply.error;
}

/**
 * @param logId of the only cluster that may run it.
 * @param plain sends the query as a `Query`.
 */
export function forwardQuery(
  messenger: Pick<MessengerComponent, 'request'>,
  group: number,
  to: string,
  message: MessageOf<'Query'>,
  call: Call,
  logId: string | undefined,
  plain: () => Result,
): Result {
  const { client = null, isShortened = false, priority, signal, timeoutMs } = call;
  if (client === null && logId === undefined && !isShortened && !needsWideCodec(message)) return plain();
  const forward = async (): Result => {
    const body = { group, client, isShortened, logId, payload: wideCodec.pack(message) };
    const options = { failFast: true, priority, signal, timeoutMs };
    const reply = await tryControl(messenger, to, controlMessages.forwardedQuery, body, options);
    const response = unlessTooLarge(reply);
    return response === null ? plain() : queryResultOf(to, unwrap(response));
  };
  return forward();
}
