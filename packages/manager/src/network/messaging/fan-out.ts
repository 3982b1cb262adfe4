/**
 * Sends one message to many nodes with a bound on the bytes in flight. Each connection buffers a copy until it is
 * delivered: 10 MB to a hundred nodes would take a gigabyte, and block the event loop for seconds. An unresponsive
 * node delays the others only briefly: all sends start within half of the timeout.
 */
import type { Clock } from '@cluster/core';

const inFlightBytesMax = 32 * 1024 * 1024;

export interface FanOut<T> {
  readonly nodes: readonly string[];
  /** Size of the message. */
  readonly bytes: number;
  readonly timeoutMs: number;
  readonly clock: Clock;
  /** Never rejects. @param leftMs the remainder of the timeout for all nodes. */
  readonly send: (nodeId: string, leftMs: number) => Promise<T>;
}

/** @returns the results, in the order of `nodes`. */
export async function fanOut<T>({ nodes, bytes, timeoutMs, clock, send }: FanOut<T>): Promise<readonly T[]> {
  const dueMs = clock.nowMs() + timeoutMs;
  const atOnce = Math.max(1, Math.floor(inFlightBytesMax / Math.max(1, bytes)));
  const patienceMs = timeoutMs / 2 / Math.ceil(nodes.length / atOnce);
  const results: Promise<T>[] = [];
  for (let begun = 0; begun < nodes.length; begun += atOnce) {
    const batch = nodes
      .slice(begun, begun + atOnce)
      .map((nodeId) => send(nodeId, Math.max(1, dueMs - clock.nowMs())));
    results.push(...batch);
    if (begun + atOnce < nodes.length) await atMost(patienceMs, clock, Promise.all(batch));
  }
  return Promise.all(results);
}

/** Resolves when the work finishes or times out. */
const atMost = (ms: number, clock: Clock, work: Promise<unknown>): Promise<void> =>
  new Promise((resolve) => {
    const timer = clock.setTimer(ms, resolve);
    void work.then(() => {
      timer.cancel();
      return resolve();
    });
  });
