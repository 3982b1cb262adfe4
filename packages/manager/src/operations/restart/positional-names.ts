/** Releases before 0.8 name a shard in a `NodeReport` by its position in their `shards` setting, from `shard 1` on. */
import type { NodeReport } from '../../network/messaging/control-schemas.ts';
import { mainGroup } from '../../replication/durable-state.ts';
import { groupName } from '../../replication/fault-tolerance.ts';
import type { Shard } from '../../replication/shard.ts';

type Naming = (shard: Shard) => string;

const byGroup: Naming = ({ group }) => groupName(group);
const byPosition: Naming = ({ position }) => `shard ${position + 1}`;

function renamed(report: NodeReport, databases: readonly Shard[], from: Naming, to: Naming): NodeReport {
  const names = new Map(
    databases.filter(({ group }) => group !== mainGroup).map((shard) => [from(shard), to(shard)]),
  );
  const nameOf = (name: string): string =>
    names.get(name) ?? (name.startsWith('shard ') ? `${name} of a longer list` : name);
  return { ...report, groups: report.groups.map((group) => ({ ...group, name: nameOf(group.name) })) };
}

export const namedByGroup = (report: NodeReport, databases: readonly Shard[]): NodeReport =>
  renamed(report, databases, byPosition, byGroup);

export const namedByPosition = (report: NodeReport, databases: readonly Shard[]): NodeReport =>
  renamed(report, databases, byGroup, byPosition);
