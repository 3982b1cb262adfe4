import type { Metrics } from '@cluster/core';
import { noMetrics } from '../metrics.ts';
import type { PartitionHappening } from '../member.ts';
import type { Roster } from './roster.ts';

/** The metrics of the roster and of the quorum. All are present from the start. */
export function quorumMetrics(metrics: Metrics = noMetrics) {
  const epoch = metrics.gauge('roster_epoch', { help: 'Epoch of the roster.' });
  const members = metrics.gauge('roster_members', { help: 'Members of the roster.' });
  const missing = metrics.gauge('roster_missing', { help: 'Members of the roster that are missing.' });
  const held = metrics.gauge('quorum_held', { help: '1 while this node holds quorum.' });
  const partitions = metrics.counter('partition_detections', { help: 'Partitions detected.' });
  for (const gauge of [epoch, members, missing, held]) gauge.set(0);
  return {
    rejected: metrics.counter('quorum_messages_rejected', {
      help: 'Malformed quorum messages.',
    }),
    roster(roster: Roster): void {
      epoch.set(roster.epoch);
      members.set(roster.members.length);
    },
    report(type: PartitionHappening['type'], missingCount: number): void {
      missing.set(missingCount);
      metrics
        .counter('partition_events', { help: 'Partition and quorum events, by type.', labels: { type } })
        .add();
      if (type === 'PartitionDetected') partitions.add();
      if (type === 'QuorumLost') held.set(0);
      if (type === 'QuorumRegained') held.set(1);
    },
  };
}
