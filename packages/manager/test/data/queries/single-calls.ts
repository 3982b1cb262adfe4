// Lets a test that scripts a node's responses, or asks a node, deal with one `Query` at a time.
import type { GroupQueries } from '../../../src/data/queries/group-queries.ts';
import type { SendQueries } from '../../../src/data/queries/ports.ts';
import { executeRequest } from '../../../src/data/queries/query-execution.ts';
import { sendEach, serveAsRequest, toRequest } from '../../../src/data/queries/query-translation.ts';
import type { MessageOf } from '../../../src/network/messaging/messages.ts';
import type { PeerContext, SendOptions } from '../../../src/network/messaging/ports.ts';
import { actorOf } from '../../../src/network/messaging/session-owner.ts';

type Result = Promise<MessageOf<'QueryResult'>>;

export const callByCall =
  (
    send: (to: string, message: MessageOf<'Query'>, options: SendOptions & { timeoutMs: number }) => Result,
  ): SendQueries =>
  (to, request, options, receiver) =>
    sendEach(request, options, receiver, (message, call) =>
      send(to, message, { ...call, timeoutMs: request.timeoutMs }),
    );

export const serveQuery = (queries: GroupQueries, message: MessageOf<'Query'>, peer: PeerContext): Result =>
  serveAsRequest(
    queries.options.clock,
    {
      callerOf: actorOf,
      load: () => queries.options.load.report(),
      serve: (request, _peer, calls) => executeRequest(queries, request, peer, calls, () => null),
    },
    toRequest(message),
    peer,
  );
