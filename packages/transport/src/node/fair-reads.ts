/**
 * Fair scheduling of socket reads. Node delivers up to 2 MB from one socket in a single event loop turn. With thousands of small requests,
 * that would starve all other sockets for seconds. A socket that has used up its time slice is therefore paused until the next turn.
 */
import type { Socket } from 'node:net';
import { performance } from 'node:perf_hooks';

/** The time slice of one socket. Most reads take less than a tenth of it. */
const timeSliceMs = 20;

/**
 * @param handle handles bytes that were read.
 * @returns a wrapper that also pauses the socket when handling has taken long.
 */
export function withTimeSlices(
  socket: Socket,
  handle: (bytes: Uint8Array) => void,
): (bytes: Uint8Array) => void {
  // It also accumulates across turns: an occasional needless pause costs less than watching for the end of each turn.
  let usedMs = 0;
  return (bytes) => {
    const startMs = performance.now();
    handle(bytes);
    usedMs += performance.now() - startMs;
    if (usedMs < timeSliceMs) return;
    usedMs = 0;
    socket.pause();
    setImmediate(() => socket.resume());
  };
}
