/**
 * Lets sockets take turns. Node hands over all that has arrived at a socket, up to two megabytes, within one turn of the event loop. With thousands of
 * small requests in it, all other sockets would wait for seconds. So a socket whose bytes take long to handle pauses until the next turn.
 */
import type { Socket } from 'node:net';
import { performance } from 'node:perf_hooks';

/** After so much time in one turn, it is the turn of others. Few reads take a tenth of it. */
const turnMs = 20;

/**
 * @param handle handles bytes that were read.
 * @returns does the same, and pauses the socket when that has taken long.
 */
export function inTurns(socket: Socket, handle: (bytes: Uint8Array) => void): (bytes: Uint8Array) => void {
  let sinceMs: number | null = null;
  const nextTurn = (): void => {
    sinceMs = null;
    if (socket.isPaused()) socket.resume();
  };
  return (bytes) => {
    if (sinceMs === null) {
      sinceMs = performance.now();
      setImmediate(nextTurn);
    }
    handle(bytes);
    if (performance.now() - sinceMs >= turnMs) socket.pause();
  };
}
