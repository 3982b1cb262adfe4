/**
 * A node forwards a call in a `forwarded…` message of 0.9 if the released one would lose something: the client for which it acts, a
 * statement beyond the limits of a `Query`, or that the caller waits longer than this attempt.
 * An older host gets the released message, and serves the call as it always has.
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

/** The response, or null if the caller has to send the released message. @throws the error of the request. */
export function unlessOutdated<Response>(reply: Reply<Response, '0.9'>): Response | null {
  if (reply.type === 'response') return reply.value;
  // Nothing was sent, and the released message has its own error for that.
  if (reply.type === 'unsupported' || codeOf(reply.error) === 'TRANSPORT_MESSAGE_TOO_LARGE') return null;
  throw reply.error;
}

export class ForwardedQueries {
  readonly #messenger: Pick<MessengerComponent, 'request'>;
  /** Valid until the connection changes, as it does when a node is upgraded. */
  readonly #outdated = new Set<string>();

  constructor(messenger: Pick<MessengerComponent, 'onPeer' | 'request'>) {
    this.#messenger = messenger;
    messenger.onPeer(({ peer }) => void this.#outdated.delete(peer));
  }

  /** @param released sends the query in its released form. */
  send(group: number, to: string, message: MessageOf<'Query'>, call: Call, released: () => Result): Result {
    const isPlain = call.client === undefined && call.isShortened !== true && !needsWideCodec(message);
    return isPlain || this.#outdated.has(to) ? released() : this.#send(group, to, message, call, released);
  }

  async #send(
    group: number,
    to: string,
    message: MessageOf<'Query'>,
    call: Call,
    released: () => Result,
  ): Result {
    const { client = null, isShortened = false, priority, signal, timeoutMs } = call;
    const body = { group, client, isShortened, payload: wideCodec.pack(message) };
    const options = { failFast: true, priority, signal, timeoutMs };
    const reply = await tryControl(this.#messenger, to, controlMessages.forwardedQuery, body, options);
    if (reply.type === 'unsupported') this.#outdated.add(to);
    const response = unlessOutdated(reply);
    return response === null ? released() : queryResultOf(to, unwrap(response));
  }
}
