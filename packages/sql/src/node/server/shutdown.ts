/**
 * The graceful shutdown of a SQL server.
 *
 * Neither libSQL clients nor load balancers retry a POST that has been sent, even after HTTP 503. They do try another node if the
 * connection is refused, and they open a new one after `Connection: close`. So a server behind a load balancer first gets rid of its
 * connections in those two ways.
 */
import type { Server } from 'node:http';
import { Server as Listener } from 'node:net';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import type { HttpRequests } from './http-requests.ts';
import type { Streams } from './streams.ts';
import type { WebSockets } from './websocket.ts';

const pollMs = 20;
/** A connection is closed without a response only after the server has had no request for this long, since one may be on its way. */
const quietMs = 1000;
/** How long a busy server waits for a good moment to stop listening. */
const lullWaitMs = 1000;

export interface ShutdownParts {
  readonly server: Server;
  readonly requests: HttpRequests;
  readonly sockets: WebSockets;
  readonly streams: Streams;
  readonly isClosed: () => boolean;
}

/** Resolves when the server can be closed. @param delayMs see `drainDelayMs` of `serveSql()`. */
export async function drain(
  parts: ShutdownParts,
  delayMs: number | undefined,
  timeoutMs: number,
): Promise<void> {
  const { requests, sockets, streams, isClosed } = parts;
  const waitWhile = async (holds: () => boolean, untilMs: number): Promise<void> => {
    do await sleep(pollMs);
    while (holds() && !isClosed() && performance.now() < untilMs);
  };
  if (delayMs !== undefined) {
    await waitWhile(() => true, performance.now() + delayMs);
    await stopListening(parts.server);
    requests.keepsAlive = false;
    let last = { count: -1, atMs: 0 };
    const hasRecentRequest = (): boolean => {
      if (requests.count !== last.count) last = { count: requests.count, atMs: performance.now() };
      return performance.now() < last.atMs + quietMs;
    };
    await waitWhile(hasRecentRequest, performance.now() + timeoutMs);
    parts.server.closeIdleConnections();
  }
  streams.drain();
  await waitWhile(
    () => sockets.closeIdle() || requests.isBusy || streams.hasTransactions,
    performance.now() + timeoutMs,
  );
}

/** The system resets the connections that are not accepted yet. So this waits for a short event loop turn in which none has arrived. */
async function stopListening(server: Server): Promise<void> {
  let accepted = 0;
  const count = (): void => {
    accepted++;
  };
  server.on('connection', count);
  await nextTurn();
  const dueMs = performance.now() + lullWaitMs;
  for (let isQuiet = false; !isQuiet && performance.now() < dueMs;) {
    const [before, sinceMs] = [accepted, performance.now()];
    await nextTurn();
    isQuiet = accepted === before && performance.now() < sinceMs + 0.2;
  }
  server.off('connection', count);
  // `close()` of an HTTP server would also close its idle connections.
  Listener.prototype.close.call(server);
}
