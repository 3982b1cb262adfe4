/**
 * Lets sockets take turns. Node hands over all that has arrived at a socket, up to two megabytes, within one turn of the event loop. With thousands of
 * small requests in it, all other sockets would wait for seconds. So a socket whose bytes take long to handle pauses until the next turn.
 */
import type { Socket } from 'node:net';
import { performance } from 'node:perf_hooks';

/** After so much time for the bytes of one socket, it is the turn of others. Few reads take a tenth of it. */
const turnMs = 20;

/**
 * @param handle handles bytes that were read.
 * @returns does the same, and pauses the socket when that has taken long.
 */
export function withTimeSlices(
  socket: Socket,
  handle: (bytes: Uint8Array) => void,
): (bytes: Uint8Array) => void {
  // It is added up over turns, too: a needless pause now and then costs less than to watch for the end of each turn.
  let usedMs = 0;
  return (bytes) => {
    const startMs = performance.now();
    handle(bytes);
    usedMs += performance.now() - startMs;
    if (usedMs < turnMs) return;
    usedMs = 0;
    socket.pause();
    setImmediate(() => socket.resume());
  };
}
