/**
 * The streams that a node without the replica reads from a host, for its application or a client. Unlike the `rows` message,
 * `forwardedRows` names that client, and sends a page in parts, so that a row may be larger than a message.
 */
import type { ClusterError } from '@cluster/core';
import type { SqlValue } from '@cluster/transactions';
import type { NodeContext } from '../../../base/context.ts';
import type { Deadline } from '../../../base/deadline.ts';
import { asClusterError } from '../../../base/errors.ts';
import { isCancelled } from '../../../network/messaging/cancellation.ts';
import { handleControl } from '../../../network/messaging/control.ts';
import { controlMessages } from '../../../network/messaging/control-messages.ts';
import { unlessTooLarge } from '../../../network/messaging/forwarded-calls.ts';
import { inGroup } from '../../../network/messaging/group-calls.ts';
import { orThrow, tryControl } from '../../../network/messaging/peer-support.ts';
import type { MessengerComponent, PeerContext, SendOptions } from '../../../network/messaging/ports.ts';
import {
  type RowsPage,
  rowsPage,
  type RowsRequest,
  wideCodec,
} from '../../../network/messaging/query-wire.ts';
import { joinParts, ResponseParts } from '../../../network/messaging/response-parts.ts';
import type { Silence } from '../../../network/messaging/silence.ts';
import { identityOf } from '../../../network/messaging/writer-wire.ts';
import { mainGroup } from '../../../replication/durable-state.ts';
import { type AskPage, idleMs, pagesOf, rowsOf, type RowStreams, type StreamedQuery } from './row-streams.ts';

export interface Forwarder {
  readonly messenger: Pick<MessengerComponent, 'request'>;
  readonly silence: Silence;
}

export interface ForwardedStream extends StreamedQuery {
  readonly group: number;
  /** Null: the application of this node reads it. */
  readonly client: string | null;
  /** Limits the search for a snapshot. Null: each host gets the timeout of a page. */
  readonly deadline: Deadline | null;
  /** Whether the caller tries the hosts again, so that it must not wait for a frozen last one either. */
  readonly isRetried: boolean;
}

/** Streams a result from the first host that responds. @throws ClusterError as `rowsOf`, and `MANAGER_QUERY_TIMEOUT`. */
export function forwardedRows(
  forwarder: Forwarder,
  hosts: readonly string[],
  stream: ForwardedStream,
): AsyncGenerator<readonly SqlValue[]> {
  return rowsOf(
    hosts.map((to) => pagesOfHost(forwarder, to, stream, !stream.isRetried && to === hosts.at(-1))),
    stream,
  );
}

const transientCodes =
  /^(TRANSPORT_(?!CLOSED$)|RAFT_|MANAGER_(NO_ENDPOINT|NO_LEADER|PEER_LOST|REPLICA_BEHIND|GROUP_UNAVAILABLE)$)/;

/** Whether a stream could not start because of a move or a failover. An error of the database, or a full share, is final. */
export function isTransient(error: unknown): boolean {
  const { code, fault } = asClusterError(error);
  return fault !== 'caller' && transientCodes.test(code);
}

function pagesOfHost(
  { messenger, silence }: Forwarder,
  to: string,
  { client, deadline, group, priority }: ForwardedStream,
  isLastHost: boolean,
): AskPage {
  const plain = pagesOf(group === mainGroup ? messenger : inGroup(messenger, group), to, priority);
  let isPlain = false;
  const ask = async (
    request: RowsRequest,
    call: SendOptions & { readonly timeoutMs: number },
  ): Promise<RowsPage> => {
    const payload = wideCodec.encode({ kind: 'Query', ...request });
    const body = { group, client, snapshotTimeoutMs: deadline && Math.max(0, deadline.leftMs), payload };
    const part = unlessTooLarge(await tryControl(messenger, to, controlMessages.forwardedRows, body, call));
    isPlain = part === null;
    if (part === null) return plain(request, call.timeoutMs);
    const bytes = await joinParts(part, async (rest) =>
      orThrow(await tryControl(messenger, to, controlMessages.forwardedRowsPart, rest, call)),
    );
    return wideCodec.decode('QueryResult', bytes);
  };
  return async (request, timeoutMs) => {
    if (isPlain) return plain(request, timeoutMs);
    if (request.minIndex !== 0) return ask(request, { timeoutMs, priority, failFast: true });
    deadline?.check('MANAGER_QUERY_TIMEOUT');
    const call = { timeoutMs: Math.ceil(deadline?.leftMs ?? timeoutMs), priority, failFast: true };
    try {
      if (isLastHost) return await ask(request, call);
      // A frozen host must leave time for the next one.
      return await silence.unlessSilent(to, undefined, (signal) => ask(request, { ...call, signal }));
    } catch (error) {
      deadline?.check('MANAGER_QUERY_TIMEOUT', error);
      throw error;
    }
  };
}

/**
 * Serves `forwardedRows`. The sender has checked the permissions of its client, and only nodes can send it.
 * @returns a function that drops the unsent parts.
 */
export function serveForwardedRows(
  { clock }: Pick<NodeContext, 'clock'>,
  messenger: Pick<MessengerComponent, 'handle'>,
  streams: RowStreams,
  refusalOf: (peer: PeerContext, group: number) => ClusterError | null,
): () => void {
  const parts = new ResponseParts(clock, idleMs);
  handleControl(
    messenger,
    controlMessages.forwardedRows,
    async ({ client, group, payload, snapshotTimeoutMs }, peer) => {
      const reader = {
        peer,
        sender: identityOf(peer.role, peer.from),
        client,
        group,
        priority: peer.priority,
        snapshotTimeoutMs: snapshotTimeoutMs ?? undefined,
        isCancelled: () => isCancelled(peer),
      };
      const page = await streams.answer(wideCodec.decode('Query', payload), reader, refusalOf(peer, group));
      return parts.first(peer.from, encoded(page, client));
    },
  );
  handleControl(messenger, controlMessages.forwardedRowsPart, (rest, { from }) => parts.next(from, rest));
  return () => parts.stop();
}

function encoded(page: RowsPage, client: string | null): Uint8Array {
  try {
    if (client === null) return wideCodec.encode({ kind: 'QueryResult', ...page });
  } catch {
    // The released encoding reports an invalid value as the failure of the page.
  }
  // A client can only get a page that fits into one message.
  return rowsPage.encode(page);
}
