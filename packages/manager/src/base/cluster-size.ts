/** What depends on the number of live nodes. docs/guides/large-clusters.md describes the effects. */

/** Up to this many nodes, work that grows with the cluster is done immediately and for every peer. */
export const smallClusterNodesMax = 12;

/** The rate limit of background work: the pause after a round that involves this many nodes. A small cluster never reaches it. */
export const paceMs = (nodes: number): number => 10 * Math.max(0, nodes - smallClusterNodesMax);

/** How long concurrent handshakes may delay each other on a busy host. Each costs about ten requests. */
export const handshakesMs = (nodes: number): number => 10 * paceMs(nodes);
