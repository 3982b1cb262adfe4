/** A node forwards a statement beyond the limits of a `Query` in a `forwarded…` message. */
import { codeOf } from '../../base/errors.ts';
import type { Reply } from './peer-support.ts';

/** The response, or null if the request was too large to send: the plain message has its own error for that. @throws any other error. */
export function unlessTooLarge<Response>(reply: Reply<Response>): Response | null {
  if (reply.type === 'response') return reply.value;
  if (codeOf(reply.error) === 'TRANSPORT_MESSAGE_TOO_LARGE') return null;
  throw reply.error;
}
