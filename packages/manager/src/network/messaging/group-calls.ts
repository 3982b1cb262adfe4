/**
 * Addresses a request to the database of one Raft group.
 *
 * The plain requests for a database (`Query`, `rows`, `leader` and those that open client sessions) name none, so a node applies them
 * to the sender's default database. `groupCall` wraps one of them, unchanged, together with a group.
 */
import { managerError } from '../../base/errors.ts';
import { MessageCodec } from './codec.ts';
import { unwrap } from './control.ts';
import { controlMessages } from './control-messages.ts';
import { type ClusterMessageInput, type MessageOf, messageTypeIds } from './messages.ts';
import { orThrow, tryControl } from './peer-support.ts';
import type { MessengerComponent, SendOptions } from './ports.ts';

type Requester = Pick<MessengerComponent, 'request'>;

const codec = new MessageCodec();

/**
 * A messenger whose requests go to the database of this group.
 * @param onResponse learns whether that is the sender's default database.
 */
export const inGroup = (
  messenger: Requester,
  group: number,
  onResponse?: (isDefault: boolean) => void,
): Requester => ({
  request: async (to, type, payload, options) => {
    const reply = await tryControl(
      messenger,
      to,
      controlMessages.groupCall,
      { group, type, payload },
      options,
    );
    const response = unwrap(orThrow(reply));
    onResponse?.(response.isDefault);
    return response.payload;
  },
});

/** Sends a `Query` without the dispatcher, and resolves to its result. */
export async function requestQuery(
  messenger: Requester,
  to: string,
  message: ClusterMessageInput,
  options: SendOptions,
): Promise<MessageOf<'QueryResult'>> {
  const { failFast, priority, signal, timeoutMs, traceparent } = options;
  const call = { failFast: failFast !== false, priority, signal, timeoutMs, traceparent };
  return queryResultOf(to, await messenger.request(to, messageTypeIds.Query, codec.pack(message), call));
}

/** Decodes the response of node `to` to a `Query`. */
export function queryResultOf(to: string, response: Uint8Array): MessageOf<'QueryResult'> {
  if (response[0] === messageTypeIds.QueryResult) return codec.decode('QueryResult', response, 1);
  throw managerError(
    'MANAGER_MESSAGE_REFUSED',
    `${to} responded to a query with a message other than QueryResult.`,
  );
}
