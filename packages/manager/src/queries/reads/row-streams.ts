/**
 * Streams results of any size from a replica to a gateway or client. The reader requests one page at a time, which gives
 * backpressure.
 */
import { type CallOptions, type Clock, ClusterError, type TimerHandle } from '@cluster/core';
import { failureOf, formatDuration, Shares } from '@cluster/core/support';
import type { SqlParams, SqlValue, ShardKey } from '@cluster/transactions';
import type { MessengerComponent } from '../../messaging/ports.ts';
import { asClusterError, managerError } from '../../errors.ts';
import { controlMessages } from '../../messaging/control-messages.ts';
import { orThrow, tryControl } from '../../messaging/peer-support.ts';
import type { RowsPage, RowsRequest } from '../../messaging/query-wire.ts';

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
}

type Row = readonly SqlValue[];

const pageRows = 1000;
const pageBytes = 512 * 1024;
/** How long a reader may take from one page to the next. */
const idleMs = 60_000;
const streamsMax = 64;
/** How long a node may take for a page, by default. */
const pageTimeoutMs = 30_000;

/** @param reader the reader, by the name in its certificate. @param group undefined: its default database. */
export type ReadRows = (
  sql: string,
  params: readonly SqlValue[],
  reader: string,
  group: number | undefined,
) => AsyncIterable<Row>;

/** The streams that other processes read from this node. */
export class RowStreams {
  /** The streams that wait for their next page request. */
  readonly #waiting = new Map<string, { readonly rows: AsyncIterator<Row>; readonly timer: TimerHandle }>();
  /** All open streams, by their readers. */
  readonly #shares = new Shares(streamsMax);
  readonly #clock: Clock;
  readonly #nodeId: string;
  readonly #read: ReadRows;
  #last = 0;

  constructor(clock: Clock, nodeId: string, read: ReadRows) {
    this.#clock = clock;
    this.#nodeId = nodeId;
    this.#read = read;
  }

  /** Serves one page. @param refusal why the reader may not read. It is sent as the page's failure, which keeps its code. */
  async answer(
    request: RowsRequest,
    reader: string,
    refusal: ClusterError | null = null,
    group?: number,
  ): Promise<RowsPage> {
    const { sql, params, minIndex, routed: isOver } = request;
    const page = { nodeId: this.#nodeId, rows: [], index: null, failure: null };
    try {
      if (refusal !== null) throw refusal;
      const number = minIndex === 0 ? ++this.#last : minIndex;
      const rows =
        minIndex === 0 ? this.#begin(sql, params, reader, group) : this.#take(`${reader} ${number}`);
      let isLast = true;
      try {
        if (isOver) {
          await rows.return?.();
          return page;
        }
        const next = await pageOf(rows);
        ({ isLast } = next);
        if (!isLast) this.#keep(number, rows, reader);
        return { ...page, rows: next.found, index: isLast ? null : number };
      } finally {
        if (isLast) this.#shares.remove(reader);
      }
    } catch (error) {
      return { ...page, failure: failureOf(asClusterError(error)) };
    }
  }

  /** Ends all streams. */
  close(): void {
    for (const name of this.#waiting.keys()) void this.#take(name).return?.();
  }

  #begin(
    sql: string,
    params: readonly SqlValue[],
    reader: string,
    group: number | undefined,
  ): AsyncIterator<Row> {
    if (!this.#shares.fits(reader))
      throw managerError(
        'MANAGER_OVERLOADED',
        `${reader} has reached its fair share of ${this.#shares.of(reader)} open result streams on this node.`,
      );
    this.#shares.add(reader);
    return this.#read(sql, params, reader, group)[Symbol.asyncIterator]();
  }

  #take(name: string): AsyncIterator<Row> {
    const found = this.#waiting.get(name);
    if (found === undefined)
      throw managerError(
        'MANAGER_QUERY_FAILED',
        `The result stream was closed after ${formatDuration(idleMs, 's')} without a read.`,
      );
    found.timer.cancel();
    this.#waiting.delete(name);
    return found.rows;
  }

  #keep(number: number, rows: AsyncIterator<Row>, reader: string): void {
    const name = `${reader} ${number}`;
    const timer = this.#clock.setTimer(idleMs, () => {
      this.#waiting.delete(name);
      this.#shares.remove(reader);
      void rows.return?.();
    });
    this.#waiting.set(name, { rows, timer });
  }
}

async function pageOf(
  rows: AsyncIterator<Row>,
): Promise<{ readonly found: SqlValue[][]; readonly isLast: boolean }> {
  const found: SqlValue[][] = [];
  for (let bytes = 0; found.length < pageRows && bytes < pageBytes;) {
    const next = await rows.next();
    if (next.done === true) return { found, isLast: true };
    found.push([...next.value]);
    for (const value of next.value)
      bytes += typeof value === 'string' || value instanceof Uint8Array ? value.length + 3 : 9;
  }
  return { found, isLast: false };
}

/**
 * Streams a result from the first node that responds.
 * @throws ClusterError `MANAGER_NO_ENDPOINT`, the database's error, or `MANAGER_QUERY_FAILED` when the node fails meanwhile
 */
export async function* rowsOfNodes(
  messenger: Pick<MessengerComponent, 'request'>,
  nodes: readonly string[],
  {
    sql,
    params,
    signal,
    timeoutMs = pageTimeoutMs,
  }: { readonly sql: string; readonly params: readonly SqlValue[] } & CallOptions,
): AsyncGenerator<Row> {
  const ask = async (to: string, minIndex: number, isOver = false): Promise<RowsPage> => {
    const call = { timeoutMs: isOver ? pageTimeoutMs : timeoutMs, failFast: true, signal };
    const request = {
      sql,
      params: minIndex === 0 ? [...params] : [],
      minIndex,
      routed: isOver,
      timeoutMs: pageTimeoutMs,
    };
    const page = orThrow(await tryControl(messenger, to, controlMessages.rows, request, call));
    if (page.failure !== null) throw new ClusterError(page.failure);
    return page;
  };
  let failure = managerError('MANAGER_NO_ENDPOINT', 'No replica is known to read from.');
  for (const node of nodes) {
    let page: RowsPage;
    try {
      page = await ask(node, 0);
    } catch (error) {
      signal?.throwIfAborted();
      failure = asClusterError(error);
      if (failure.fault === 'caller') throw failure;
      continue;
    }
    let isRead = false;
    try {
      for (;;) {
        yield* page.rows;
        if (page.index === null) break;
        page = await ask(node, page.index);
      }
      isRead = true;
    } finally {
      if (!isRead && page.index !== null) void ask(node, page.index, true).catch(() => undefined);
    }
    return;
  }
  throw failure;
}
