/**
 * Chooses the peers that this node monitors continuously and connects to eagerly. A full mesh of a hundred nodes would
 * need thousands of handshakes and two thousand probes per second, so a large cluster monitors only the replicas and
 * connects to other peers on demand. While a large cluster is growing, monitoring waits, because the handshakes would
 * take CPU time from the joins.
 */
import { smallClusterNodesMax } from '../../base/cluster-size.ts';

const staggerMs = 30;
const allWithinMs = 10_000;

/**
 * How long this node waits before it connects to the replicas, once a large cluster has stopped growing. All nodes notice that at
 * the same moment, and hundreds of concurrent handshakes would keep those few nodes from responding.
 * @param nodes all live nodes.
 */
export function connectDelayMs(self: string, nodes: readonly string[]): number {
  if (nodes.length <= smallClusterNodesMax) return 0;
  const before = nodes.filter((node) => node < self).length;
  return before * Math.min(staggerMs, allWithinMs / nodes.length);
}

/**
 * @param nodes all live nodes.
 * @param settled while the cluster is growing, the nodes that are already monitored; otherwise null.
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

/**
 * The datagrams of one probe. Every node of a large cluster probes the same few replicas, so each sends fewer. Otherwise a slow replica
 * would look lossy to all of them, and their longer probes would flood it.
 */
export const datagramsAmong = (nodes: number, wanted: number): number =>
  nodes <= smallClusterNodesMax
    ? wanted
    : Math.max(Math.min(wanted, 2), Math.floor((wanted * smallClusterNodesMax) / 2 / nodes));
