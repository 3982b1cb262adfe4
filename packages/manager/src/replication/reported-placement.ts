/** Where the replicas of placed shards are, according to the voter reports. A gateway needs neither settings nor the catalogue for this. */
import { countedShards } from './catalogue/catalogue.ts';
import {
  groupName,
  type PeerReport,
  type ReportedPlacement,
  type ReportedReplica,
} from './fault-tolerance.ts';

/**
 * Null unless `replicas` is a number.
 * @param trusted the nodes that may name the hosts.
 * @param log the ID of the main log that this node has or follows; null if it is unknown.
 */
export function placementOf(
  trusted: readonly string[],
  reports: ReadonlyMap<string, PeerReport>,
  log: string | null,
): ReportedPlacement | null {
  const reportsOf = (ids: readonly string[]) =>
    ids.flatMap((nodeId) => {
      const report = reports.get(nodeId);
      return typeof report === 'object' ? { nodeId, ...report } : [];
    });
  const [newest] = reportsOf(trusted)
    .flatMap(({ placement }) => placement ?? [])
    // Indexes of different logs cannot be compared, and that of a restored log is far ahead.
    .filter((placement) => log === null || placement.log === log)
    .toSorted((a, b) => b.index - a.index || b.hosts.length - a.hosts.length);
  if (newest === undefined) return null;
  // A host that was left out of a restore, or restored alone, has a listed name, but the configurations of another cluster.
  const ofHosts = reportsOf(newest.hosts).filter(
    ({ placement }) => newest.log === null || placement?.log === newest.log,
  );
  const generations = new Map<string, number>();
  for (const { placement } of ofHosts)
    for (const [group, generation] of placement?.generations ?? [])
      generations.set(group, Math.max(generation, generations.get(group) ?? 0));
  const shards = new Map<string, ReportedReplica[]>(
    countedShards(newest.count).map(({ group }) => [groupName(group), []]),
  );
  for (const { nodeId, placement, replicas } of ofHosts) {
    // A host that has not learned of a shard's recovery may still run the replaced Raft log.
    const known = new Map(placement?.generations);
    for (const replica of replicas)
      if (known.get(replica.group) === generations.get(replica.group))
        shards.get(replica.group)?.push({ nodeId, ...replica });
  }
  return { replicas: newest.replicas, hosts: newest.hosts, shards };
}
