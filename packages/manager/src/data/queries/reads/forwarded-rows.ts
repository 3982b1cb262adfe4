/**
 * The streams that a node without the replica reads from a host, for its application or a client. Unlike the `rows` message,
 * `forwardedRows` names that client, and sends a page in parts, so that a row may be larger than a message.
 */
import type { ClusterError, TimerHandle } from '@cluster/core';
import { CancellableClock } from '@cluster/core/support';
import type { SqlValue } from '@cluster/transactions';
import type { NodeContext } from '../../../base/context.ts';
import type { Deadline } from '../../../base/deadline.ts';
import { asClusterError, managerError } from '../../../base/errors.ts';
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
import type { Silence } from '../../../network/messaging/silence.ts';
import { identityOf } from '../../../network/messaging/writer-wire.ts';
import { mainGroup } from '../../../replication/durable-state.ts';
import { type AskPage, idleMs, pagesOf, rowsOf, type RowStreams, type StreamedQuery } from './row-streams.ts';

const partBytesMax = 1024 * 1024;

interface Part {
  readonly rest: number | null;
  readonly payload: Uint8Array;
}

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
    let part = unlessTooLarge(await tryControl(messenger, to, controlMessages.forwardedRows, body, call));
    isPlain = part === null;
    if (part === null) return plain(request, call.timeoutMs);
    const parts = [part.payload];
    for (; part.rest !== null; parts.push(part.payload))
      part = orThrow(await tryControl(messenger, to, controlMessages.forwardedRowsPart, part.rest, call));
    return wideCodec.decode('QueryResult', joined(parts));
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

function joined(parts: readonly Uint8Array[]): Uint8Array {
  if (parts.length === 1) return parts[0] as Uint8Array;
  const bytes = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const part of parts) {
    bytes.set(part, at);
    at += part.length;
  }
  return bytes;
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
  const timers = new CancellableClock(clock);
  const unsent = new Map<string, { readonly bytes: Uint8Array; readonly timer: TimerHandle }>();
  let last = 0;
  const firstPart = (bytes: Uint8Array, to: string): Part => {
    if (bytes.length <= partBytesMax) return { rest: null, payload: bytes };
    const name = `${to} ${++last}`;
    const timer = timers.setTimer(idleMs, () => void unsent.delete(name));
    unsent.set(name, { bytes: bytes.subarray(partBytesMax), timer });
    return { rest: last, payload: bytes.subarray(0, partBytesMax) };
  };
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
      return firstPart(encoded(page, client), peer.from);
    },
  );
  handleControl(messenger, controlMessages.forwardedRowsPart, (number, { from }) => {
    const found = unsent.get(`${from} ${number}`);
    if (found === undefined) throw managerError('MANAGER_QUERY_FAILED', 'The rest of the page has expired.');
    found.timer.cancel();
    unsent.delete(`${from} ${number}`);
    return firstPart(found.bytes, from);
  });
  return () => {
    timers.stop();
    unsent.clear();
  };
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
