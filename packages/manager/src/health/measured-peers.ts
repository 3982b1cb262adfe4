/**
 * Chooses the peers that this node monitors continuously and connects to eagerly. A full mesh of a hundred nodes would
 * need thousands of handshakes and two thousand probes per second, so a large cluster monitors only the replicas and
 * connects to other peers on demand. While a large cluster is growing, monitoring waits, because the handshakes would
 * take CPU time from the joins.
 */

/** In a larger cluster only the nodes that hold data are measured. */
export const smallClusterNodesMax = 12;

const apartMs = 30;
const allWithinMs = 10_000;

/**
 * How long this node waits before it connects to the nodes that hold data, once a large cluster has stopped growing. All nodes notice that
 * at the same moment, and hundreds of handshakes at once would keep those few nodes from answering.
 * @param nodes all that are alive.
 */
export function connectDelayMs(self: string, nodes: readonly string[]): number {
  if (nodes.length <= smallClusterNodesMax) return 0;
  const before = nodes.filter((node) => node < self).length;
  return before * Math.min(apartMs, allWithinMs / nodes.length);
}

/**
 * @param nodes all that are alive.
 * @param settled nodes that are measured already, while the cluster is growing; null while it is not.
 */
export function nodesToMeasure(
  nodes: readonly string[],
  replicas: readonly string[],
  settled: ReadonlySet<string> | null = null,
): Set<string> {
  const isSmall = nodes.length <= smallClusterNodesMax;
  if (isSmall && settled === null) return new Set(nodes);
  const holders = new Set(replicas);
  const isMeasured = (node: string): boolean => {
    if (settled === null) return holders.has(node);
    return isSmall ? holders.has(node) || settled.has(node) : holders.has(node) && settled.has(node);
  };
  return new Set(nodes.filter(isMeasured));
}
