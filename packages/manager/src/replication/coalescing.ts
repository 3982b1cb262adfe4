/**
 * How long a scan of all Raft groups may be deferred after one of them has changed. At a start or a failover all groups change, and a scan
 * after each change would cost quadratic time. A node with few groups does not wait.
 */
export const coalescingMs = (groupCount: number): number => (groupCount > 16 ? Math.min(groupCount, 250) : 0);
