/**
 * Puts `performance.now()`, and with it `systemClock`, on virtual time for the tests with real sockets and files.
 *
 * The clock advances by one millisecond in each turn of the event loop in which a 1 ms interval fires. On an idle machine that is about
 * real time. If the process is starved or stalls, the clock stalls with it: a timeout of 100 ms expires only after the sockets have been
 * read 100 times. So a loaded machine makes a test slower, but does not change which timeouts expire.
 */

/** Every reading differs from the one before, so that durations are positive and a busy wait ends. */
const readingMs = 0.0001;

// This module runs before each test file, and the files share a process.
if (!Object.hasOwn(performance, 'now')) {
  let nowMs = performance.now();
  setInterval(() => (nowMs += 1), 1).unref();
  performance.now = (): number => (nowMs += readingMs);
}
