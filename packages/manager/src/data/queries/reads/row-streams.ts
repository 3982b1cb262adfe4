/**
 * Streams results of any size from a replica to a gateway or client. The reader requests one page at a time, which gives
 * backpressure.
 *
 * A reader that cancels lets its request in flight finish, because only the response names the stream that it has to close.
 */
import { type CallOptions, type Clock, ClusterError, type TimerHandle } from '@cluster/core';
import { abortable, aborted, failureOf, formatDuration, Shares, throwIfAborted } from '@cluster/core/support';
import type { SqlParams, SqlValue, ShardKey } from '@cluster/transactions';
import { messageTimeoutMs } from '../../../base/deadline.ts';
import type { Priority } from '../../../base/types.ts';
import type { MessengerComponent, PeerContext } from '../../../network/messaging/ports.ts';
import { asClusterError, managerError } from '../../../base/errors.ts';
import { controlMessages } from '../../../network/messaging/control-messages.ts';
import { orThrow, tryControl } from '../../../network/messaging/peer-support.ts';
import type { RowsPage, RowsRequest } from '../../../network/messaging/query-wire.ts';
import type { OnColumns } from './row-iterator.ts';

/** Options of `rows()`. */
export interface RowsOptions extends Pick<CallOptions, 'signal'> {
  /** Positional parameters (`?`) as an array, or named parameters (`:name`) as an object. */
  readonly params?: SqlParams;
  /** The Raft group: 0 for `database`, or that of a shard. Default: 0, or a client's default database. */
  readonly group?: number;
  /** Selects the shard of this key, in place of `group`. It needs `shards: { count }`. */
  readonly shardKey?: ShardKey;
  /** Limits the wait for the snapshot and for each page from another node, not the whole stream. */
  readonly timeoutMs?: number | undefined;
  /** As for `query()`. Default `Normal`. */
  readonly priority?: Priority | undefined;
  /** As for `query()`. Default false. */
  readonly local?: boolean;
}

type Row = readonly SqlValue[];

const pageRows = 1000;
const pageBytes = 512 * 1024;
/** A slow query sends the rows that it has after this time, so that its reader can see them, or cancel it. */
const pageMs = 250;
/** How long a reader may take from one page to the next. */
export const idleMs = 60_000;
const streamsMax = 64;
/** Low streams leave so many of their holder's share to higher priorities. */
const streamsReserved = 4;
/** How long a node may take for a page, by default. */
const pageTimeoutMs = 30_000;

/** The process that requests a stream, and for whom it does. */
export interface Reader {
  /** The context of the request. */
  readonly peer: PeerContext;
  /** The identity in its certificate. Only it can continue the stream. */
  readonly sender: string;
  /** The client for which a node forwards the stream; null: for its own application. Absent: the sender reads for itself, or does not say. */
  readonly client?: string | null;
  /** Undefined: the default database of the sender. */
  readonly group?: number | undefined;
  readonly priority?: Priority | undefined;
  readonly snapshotTimeoutMs?: number | undefined;
  /** Whether the sender no longer waits for the page. */
  readonly isCancelled?: () => boolean;
}

export type ReadRows = (request: RowsRequest, reader: Reader, onColumns: OnColumns) => AsyncIterable<Row>;

interface Stream {
  readonly rows: AsyncIterator<Row>;
  /** Whose share it takes. Null: a node's application is not limited, as it would not be on this node. */
  readonly holder: string | null;
  readonly group: number | undefined;
}

/** The streams that other processes read from this node. */
export class RowStreams {
  /** The streams that wait for their next page request. */
  readonly #waiting = new Map<string, { readonly stream: Stream; readonly timer: TimerHandle }>();
  /** The open streams, by their holders. */
  readonly #shares = new Shares(streamsMax);
  /** The same, by holder and database. */
  readonly #byDatabase = new Shares(Infinity);
  readonly #clock: Clock;
  readonly #nodeId: string;
  readonly #read: ReadRows;
  #last = 0;
  #isClosed = false;

  constructor(clock: Clock, nodeId: string, read: ReadRows) {
    this.#clock = clock;
    this.#nodeId = nodeId;
    this.#read = read;
  }

  /** Serves one page. @param refusal why the reader may not read. It is sent as the page's failure, which keeps its code. */
  async answer(request: RowsRequest, reader: Reader, refusal: ClusterError | null = null): Promise<RowsPage> {
    const { minIndex, routed: isOver } = request;
    const page: RowsPage = { nodeId: this.#nodeId, columns: [], rows: [], index: null, failure: null };
    const onColumns: OnColumns = (names) => (page.columns = [...names]);
    try {
      if (refusal !== null) throw refusal;
      const number = minIndex === 0 ? ++this.#last : minIndex;
      const name = `${reader.sender} ${number}`;
      const stream = minIndex === 0 ? this.#begin(request, reader, onColumns) : this.#take(name);
      let isKept = false;
      try {
        if (isOver) return page;
        const { found, isLast } = await pageOf(stream.rows, this.#clock);
        isKept = !isLast && !this.#isClosed && reader.isCancelled?.() !== true;
        return { ...page, rows: found, index: isLast ? null : number };
      } finally {
        if (isKept) this.#keep(name, stream);
        else this.#end(stream);
      }
    } catch (error) {
      return { ...page, failure: failureOf(asClusterError(error)) };
    }
  }

  /** Ends all streams. */
  close(): void {
    this.#isClosed = true;
    for (const name of this.#waiting.keys()) this.#end(this.#take(name));
  }

  #begin(request: RowsRequest, reader: Reader, onColumns: OnColumns): Stream {
    const { sender, client: holder = sender } = reader;
    const { group } = reader;
    // Streams that wait for a lost shard may have taken the holder's share.
    const isFirst = this.#byDatabase.of(`${holder} ${group}`) === 0 && this.#shares.hasRoom(streamsMax / 4);
    const needed = reader.priority === 'Low' ? 1 + streamsReserved : 1;
    if (holder !== null && !isFirst && !this.#shares.fits(holder, needed))
      throw managerError(
        'MANAGER_OVERLOADED',
        `${holder} has reached its fair share of ${this.#shares.of(holder)} open result streams on this node.`,
      );
    const rows = this.#read(request, reader, onColumns)[Symbol.asyncIterator]();
    if (holder !== null) this.#shares.add(holder);
    this.#byDatabase.add(`${holder} ${group}`);
    return { rows, holder, group };
  }

  #take(name: string): Stream {
    const found = this.#waiting.get(name);
    if (found === undefined)
      throw managerError(
        'MANAGER_QUERY_FAILED',
        `The result stream was closed after ${formatDuration(idleMs, 's')} without a read.`,
      );
    found.timer.cancel();
    this.#waiting.delete(name);
    return found.stream;
  }

  #keep(name: string, stream: Stream): void {
    const timer = this.#clock.setTimer(idleMs, () => this.#end(this.#take(name)));
    this.#waiting.set(name, { stream, timer });
  }

  #end({ group, holder, rows }: Stream): void {
    this.#byDatabase.remove(`${holder} ${group}`);
    if (holder !== null) this.#shares.remove(holder);
    rows.return?.().catch(() => undefined);
  }
}

async function pageOf(
  rows: AsyncIterator<Row>,
  clock: Clock,
): Promise<{ readonly found: SqlValue[][]; readonly isLast: boolean }> {
  const found: SqlValue[][] = [];
  const dueMs = clock.nowMs() + pageMs;
  for (let bytes = 0; found.length < pageRows && bytes < pageBytes;) {
    const next = await rows.next();
    if (next.done === true) return { found, isLast: true };
    found.push([...next.value]);
    if (clock.nowMs() >= dueMs) break;
    for (const value of next.value)
      bytes += typeof value === 'string' || value instanceof Uint8Array ? value.length + 3 : 9;
  }
  return { found, isLast: false };
}

export interface StreamedQuery extends CallOptions {
  readonly sql: string;
  readonly params: readonly SqlValue[];
  readonly priority?: Priority | undefined;
  readonly onColumns?: OnColumns | undefined;
}

/** Requests one page from a node. */
export type AskPage = (request: RowsRequest, timeoutMs: number) => Promise<RowsPage>;

/** Uses the message `rows`. */
export const pagesOf =
  (messenger: Pick<MessengerComponent, 'request'>, to: string, priority?: Priority): AskPage =>
  async (request, timeoutMs) =>
    orThrow(
      await tryControl(messenger, to, controlMessages.rows, request, { timeoutMs, priority, failFast: true }),
    );

/** As `rowsOf`, for a client. */
export const rowsOfNodes = (
  messenger: Pick<MessengerComponent, 'request'>,
  nodes: readonly string[],
  query: StreamedQuery,
): AsyncGenerator<Row> =>
  rowsOf(
    nodes.map((to) => pagesOf(messenger, to, query.priority)),
    query,
  );

/**
 * Streams a result from the first node that responds.
 * @throws ClusterError `MANAGER_NO_ENDPOINT`, the database's error, or `MANAGER_QUERY_FAILED` when the node fails meanwhile
 */
export async function* rowsOf(
  nodes: Iterable<AskPage>,
  { sql, params, signal, onColumns, timeoutMs = pageTimeoutMs }: StreamedQuery,
): AsyncGenerator<Row> {
  const request = {
    sql,
    params: [...params],
    minIndex: 0,
    routed: false,
    timeoutMs: messageTimeoutMs(timeoutMs),
  };
  let failure = managerError('MANAGER_NO_ENDPOINT', 'No replica is known to read from.');
  for (const ask of nodes) {
    // The message requires a statement.
    const later = { ...request, sql: 'next', params: [] };
    let latest: Promise<RowsPage> | undefined;
    let hasBegun = false;
    try {
      for (let next = request; ;) {
        const page = await abortable(signal, aborted, () => (latest = ask(next, timeoutMs)));
        if (page.failure !== null) throw new ClusterError(page.failure);
        if (!hasBegun) onColumns?.(page.columns);
        hasBegun = true;
        for (const row of page.rows) {
          throwIfAborted(signal);
          yield row;
        }
        if (page.index === null) return;
        next = { ...later, minIndex: page.index };
      }
    } catch (error) {
      failure = asClusterError(error);
      if (hasBegun || failure.fault === 'caller') throw error;
    } finally {
      latest
        ?.then(({ index }) =>
          index === null ? null : ask({ ...later, minIndex: index, routed: true }, pageTimeoutMs),
        )
        .catch(() => undefined);
    }
  }
  throw failure;
}
