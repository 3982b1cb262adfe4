/** Spreads what many nodes would otherwise do at the same moment. It needs no entropy, so a simulated run stays reproducible. */
import { Prng } from '@cluster/core';

/** Returns a function that lengthens a delay by up to its own length. Each node has its own sequence. */
export function jitterOf(nodeId: string): (delayMs: number) => number {
  const prng = Prng.fromSeed(0, nodeId);
  return (delayMs) => delayMs * (1 + prng.float());
}
