/**
 * Paces a survey of all nodes. In a large cluster most of them are not connected, and a hundred concurrent handshakes would use up each
 * other's timeouts, so that healthy nodes would be reported as unresponsive.
 */
import type { Clock } from '@cluster/core';
import { handshakesMs, smallClusterNodesMax } from '../../base/cluster-size.ts';

/** An unresponsive node delays the next one by at most this time. */
const slotMs = 500;

/** The default timeout for each node. On a busy host, the handshakes of a large cluster queue up despite the pacing. */
export const surveyTimeoutMs = (nodes: number): number => 2000 + handshakesMs(nodes);

/** Sends the requests to one node when it is its turn. Their timeouts start then. */
export type Pace = <T>(ask: () => Promise<T>) => Promise<T>;

export function surveyPace(clock: Clock): Pace {
  const waiting: (() => void)[] = [];
  let free = smallClusterNodesMax;
  return async (ask) => {
    if (free > 0) free--;
    else await new Promise<void>((resolve) => void waiting.push(resolve));
    let isReleased = false;
    const release = (): void => {
      if (isReleased) return;
      isReleased = true;
      timer.cancel();
      const next = waiting.shift();
      if (next === undefined) free++;
      else next();
    };
    const timer = clock.setTimer(slotMs, release);
    return ask().finally(release);
  };
}
