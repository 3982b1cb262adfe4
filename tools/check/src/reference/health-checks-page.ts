/** The checks of `healthCheck()`. The manager declares their names in `operations/health/checks/check.ts`. */
import { type Page, tableOf } from './page.ts';

const blocks: readonly string[] = [
  '`manager.healthCheck()` and `/readyz` report these checks. A node is not ready while a required one fails. [Monitor a cluster](../guides/monitor.md#health-checks) explains the probes.',
  tableOf(
    ['check', 'required for readiness', 'fails when'],
    [
      ['`lifecycle`', 'yes', 'the manager is not running, or `holdReadiness()` is in effect'],
      ['`components`', 'yes', 'a component has stopped'],
      ['`log`', 'yes', 'a Raft log has failed, or the node needs one and knows none'],
      [
        '`quorum`',
        'yes',
        'a voter cannot reach a majority, a gateway reaches no voter with a leader, or a majority has lost its data',
      ],
      ['`leader`', 'after 3 s; immediately on a cut-off leader of up to twelve nodes', 'no leader is known'],
      [
        '`replica`',
        'yes',
        'the local replica lags, or a voter lacks its data or its vote in some Raft group',
      ],
      ['`database`', 'yes', 'queries are queued, and none completes'],
      [
        '`sessions`',
        'yes',
        'the node has just started serving sessions, and some still lack a backup replica',
      ],
      ['`storage`', 'yes', 'the data directory was wiped or rolled back, and the node cannot vote yet'],
      [
        '`disk`',
        'for the Raft log',
        'writes are rejected, or something [waits for disk space](../guides/disk-faults.md#a-full-disk) or file descriptors',
      ],
      [
        '`integrity`',
        'yes',
        "a replica's data or Raft log is [corrupt](../guides/disk-faults.md), or it has diverged and no majority confirms it",
      ],
      ['`partition`', 'yes', '`quorum` is configured, and the node is on the losing side of a partition'],
      [
        '`copies`',
        'no',
        '`voters` is not set, and one of several nodes holds the only replica; or a [placed shard](../guides/monitor.md#placed-shards) has no quorum',
      ],
      [
        '`strangers`',
        'on the losing side',
        'other members belong to a different cluster: a [split brain](../guides/bootstrap.md#split-brain)',
      ],
      [
        '`records`',
        'no',
        'the control store in etcd is unreachable, or a shard or the [control store](../guides/failover.md#reset-the-control-store) waits for a voter or has lost most replicas',
      ],
      ['`followers`', 'no', 'on the leader: a follower is silent, lags, or has lost its data directory'],
      [
        '`snapshots`',
        'while writes wait for one',
        'a snapshot or flush has made no progress for a minute, or they keep failing',
      ],
      [
        '`participants`',
        'no',
        '`finish` or `inDoubt` of an [external participant](../guides/transactions.md#when-a-participant-fails) fails, so transactions may keep their locks',
      ],
      [
        '`forks`',
        'no',
        'a replica of a placed shard belongs to a [fork](../guides/forked-shards.md), or is set aside with writes that the shard may lack',
      ],
      [
        '`backups`',
        'no',
        '[continuous backup](../guides/backups.md#monitor-it) has had no new restore point for twelve intervals, or its store lacks a point that was uploaded',
      ],
      [
        '`eventLoop`',
        'no',
        'the event loop has [stalled](../guides/host-process.md#event-loop-stalls) in the last 30 s',
      ],
      ['`members`', 'no', 'another member is suspected or dead, or runs a release before 0.10'],
      ['`paths`', 'no', 'the path to another member is slow or lossy, or requests to that member fail'],
    ],
  ),
  '## Advice of `cluster status`',
  'The status ends with [the failures that writes survive](../guides/troubleshooting.md#fault-tolerance-and-advice), and may add this advice:',
  tableOf(
    ['advice', 'cause and action'],
    [
      [
        '`Packets from n1 to n2 are lost`',
        'A firewall or route blocks that direction. A restart does not help.',
      ],
      [
        '`No packets from n2 reach n1`',
        '`n2` is down, or everything that it sends is lost. If it is running, `cluster status` on its machine tells you more.',
      ],
      [
        '`n1 and n2 exchange small UDP packets, but have no working TCP connection`',
        'Look for a certificate error in their log output, and check [the transport port](../guides/deploy.md#ports). To find a path that drops large packets, run `ping -M do -s 1472` from each to the other (for an MTU of 1500).',
      ],
      [
        '`Renew the expired certificate of n2`',
        'Its open connections work, but none can be replaced. [Renew it](../guides/certificates.md#renew-a-certificate) before you stop any node.',
      ],
      [
        '`Raft group data has stopped on n1, n2 after an error`',
        'Read the error in the `log` check of those nodes. If a command makes `apply` throw, [deploy a fixed `apply`](../guides/custom-database.md#when-a-call-fails).',
      ],
      [
        '`No host reports a replica of shard 5`',
        'All hosts run, and none has that shard. Unless the cluster is starting, restart its hosts on their data directories, or [recover the shard](../guides/backups.md#recover-a-shard) from a backup.',
      ],
      [
        '`The replicas of the control store on n1, n2 are empty or outdated`',
        'A majority has lost that Raft group. [Reset the control store](../guides/failover.md#reset-the-control-store) on all voters. [Recover a counted shard](../guides/backups.md#recover-a-shard) by itself. For an array of shards, [recover the cluster](../guides/backups.md#recover-from-quorum-loss).',
      ],
    ],
  ),
];

export const healthChecksPage: Page = {
  file: 'health-checks.md',
  title: 'Health checks',
  about: 'when each check fails, and what the advice of `cluster status` means',
  text: blocks.join('\n\n'),
  entries: [],
};
