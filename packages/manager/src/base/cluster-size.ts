/** Up to this many nodes, work that grows with the cluster is done immediately and for every peer. */
export const smallClusterNodesMax = 12;
