# Alerts for Prometheus. They expect the label `job="db"`. The label `namespace` or `cluster` tells several clusters apart.
# Raft group 0 is the main database, 1 and 2 are internal, and all others are shards.
groups:
  - name: cluster
    rules:
      - alert: ClusterDown
        # Service discovery removes the targets of deleted pods, and then `up` is not 0 but absent.
        expr: >
          group by (namespace, cluster) (max_over_time(up{job="db"}[1h])) unless on (namespace, cluster) up{job="db"} == 1
          or on () absent(up{job="db"} == 1)
        for: 1m
        annotations:
          summary: 'Prometheus reaches no node of the cluster'
      - alert: NodeDown
        expr: up{job="db"} == 0
        for: 5m
        annotations:
          summary: '{{ $labels.instance }} is down. If it will not return, run cluster remove'
      - alert: NodeRestarts
        expr: changes(process_start_time_seconds{job="db"}[30m]) > 3
        annotations:
          summary: '{{ $labels.instance }} keeps restarting: read its log output, and check its memory limit'
      - alert: NodeNotReady
        expr: cluster_ready == 0
        for: 1m
        annotations:
          summary: '{{ $labels.instance }} is not ready: cluster status shows why'
      - alert: VoterMissing
        expr: cluster_raft_is_leader{group="0"} == 1 and on (namespace, cluster, instance) cluster_check_failed{check="followers"} == 1
        for: 10m
        annotations:
          summary: 'A voter is down or has a large replication lag. The cluster tolerates one failure less'
      - alert: ShardHasNoLeader
        # Without a leader of the main group, NodeNotReady fires instead of one alert for each shard. A shard that only a spare lists has no entries.
        # If all its hosts are gone, only the margin tells.
        expr: >
          (max by (namespace, cluster, group) (cluster_raft_is_leader{group!~"0|1|2"}) == 0
          and on (namespace, cluster, group) cluster_raft_last_index > 0
          or max by (namespace, cluster, group) (cluster_shard_failure_margin) < 0)
          and on (namespace, cluster) cluster_raft_is_leader{group="0"} == 1
        for: 1m
        annotations:
          summary: 'Shard {{ $labels.group }} has no leader, and accepts no writes: cluster shards shows its replicas'
      - alert: ShardReplicaMissing
        # The repair of a placed shard begins after five minutes. One dead host affects many shards, so they are counted.
        expr: count by (namespace, cluster) (min by (namespace, cluster, group) (cluster_shard_replicas_missing) > 0) and on (namespace, cluster) cluster_shards_placed == 1
        for: 15m
        annotations:
          summary: '{{ $value }} shards lack a replica, and tolerate fewer failures: cluster shards shows why they are not repaired'
      - alert: ShardMoveStuck
        # While others are in flight, a move may only be queued behind them. The range bridges a leader election.
        expr: >
          max by (namespace, cluster, group) (max_over_time(cluster_shard_move_waiting[2m])) == 1
          unless on (namespace, cluster) max_over_time(cluster_shard_moving[2m]) == 1
        for: 15m
        annotations:
          summary: 'A move of shard {{ $labels.group }} makes no progress: cluster shards shows what it waits for'
      - alert: ShardReplicaLags
        # Only for nodes that follow the main group: VoterMissing covers the other voters, and a spare has no replicas.
        expr: >
          cluster_raft_commit_index{group!~"0|1|2"} < on (namespace, cluster, group) group_left max by (namespace, cluster, group) (cluster_raft_commit_index offset 5m)
          and on (namespace, cluster, instance) cluster_raft_commit_index{group="0"} > 0
          and on (namespace, cluster, instance) rate(cluster_raft_messages_received_total{group="0"}[5m]) > 0
          unless on (namespace, cluster, instance, group) cluster_shard_replica_is_learner == 1
        for: 5m
        annotations:
          summary: 'The replica of shard {{ $labels.group }} at {{ $labels.instance }} is over 5 minutes behind. The shard tolerates one failure less'
      - alert: PeerUnreachable
        expr: max by (namespace, cluster, instance) (cluster_check_failed{check=~"members|paths"}) == 1
        for: 10m
        annotations:
          summary: '{{ $labels.instance }} cannot reach another node, or only badly: cluster paths shows which'
      - alert: SplitBrain
        expr: cluster_check_failed{check="strangers"} == 1
        for: 1m
        annotations:
          summary: '{{ $labels.instance }} sees nodes of a different cluster'
      - alert: ControlStoreUnavailable
        expr: cluster_check_failed{check="records"} == 1
        for: 5m
        annotations:
          summary: 'Locks, sessions and distributed transactions wait at {{ $labels.instance }}: cluster status shows why'
      - alert: DiskProblem
        expr: cluster_check_failed{check="disk"} == 1
        for: 1m
        annotations:
          summary: '{{ $labels.instance }} rejects writes or is paused: its disk is full or failing, or it has no file descriptors'
      - alert: DiskSpaceLow
        # Each shard has a directory, usually on the same disk.
        expr: min by (namespace, cluster, instance) (cluster_disk_free_bytes / cluster_disk_size_bytes) < 0.15
        for: 5m
        annotations:
          summary: 'A disk of {{ $labels.instance }} is over 85% full'
      - alert: DiskFillsUp
        expr: >
          min by (namespace, cluster, instance) (predict_linear(cluster_disk_free_bytes[6h], 86400) < 0
          and cluster_disk_free_bytes / cluster_disk_size_bytes < 0.5)
        for: 15m
        annotations:
          summary: 'A disk of {{ $labels.instance }} will be full within a day'
      - alert: WritesBlocked
        expr: cluster_applying_seconds > 300
        annotations:
          summary: '{{ $labels.instance }} has been applying one write for 5 minutes, and all others wait'
      - alert: ReplicaStands
        expr: >
          delta(cluster_raft_applied_index{group!~"1|2"}[5m]) == 0 and delta(cluster_raft_commit_index{group!~"1|2"}[5m]) > 0
          unless on (namespace, cluster, instance, group) cluster_shard_replica_is_learner == 1
        for: 5m
        annotations:
          summary: '{{ $labels.instance }} has stopped applying writes to {{ if eq $labels.group "0" }}the main database{{ else }}shard {{ $labels.group }}{{ end }}'
      - alert: SlowDisk
        expr: histogram_quantile(0.99, sum by (namespace, cluster, instance, le) (rate(cluster_raft_flush_duration_seconds_bucket[5m]))) > 0.5
        for: 5m
        annotations:
          summary: 'The disk of {{ $labels.instance }} takes half a second to flush, which delays every write'
      - alert: ManyElections
        # Leader balancing moves a shard again after each restart.
        expr: >
          sum by (namespace, cluster, group) (increase(cluster_raft_elections_total{group="0"}[15m])) > 4
          or sum by (namespace, cluster, group) (increase(cluster_raft_elections_total{group!~"0|1|2"}[15m])) > 8
        annotations:
          summary: 'Frequent leader elections in {{ if eq $labels.group "0" }}the main database{{ else }}shard {{ $labels.group }}{{ end }}: check the network and for CPU starvation'
      - alert: TransactionInDoubt
        expr: cluster_oldest_transaction_in_doubt_seconds > 300
        annotations:
          summary: 'An in-doubt transaction holds locks at {{ $labels.instance }}'
      - alert: CertificateExpires
        # A short-lived certificate is renewed when a third of its lifetime is left.
        expr: >
          min by (namespace, cluster, instance, part) (cluster_certificate_expires_seconds < 7 * 86400
          unless cluster_certificate_expires_seconds > cluster_certificate_lifetime_seconds / 4)
        annotations:
          summary: 'The {{ $labels.part }} certificate of {{ $labels.instance }} expires within a week'
      - alert: AuthorityExpires
        expr: >
          min by (namespace, cluster, instance) (cluster_authority_expires_seconds < 90 * 86400
          unless cluster_authority_expires_seconds > cluster_authority_lifetime_seconds / 4)
        annotations:
          summary: 'A CA certificate of {{ $labels.instance }} expires within 90 days'
      - alert: CopiesDiffer
        expr: increase(cluster_copies_differ_total[1h]) > 0
        annotations:
          summary: 'The replica at {{ $labels.instance }} and another have diverged. The one that the majority outvotes reports ReplicaCorrupt'
      - alert: ReplicaCorrupt
        # Corruption that is found at startup is in the first sample already, so increase() alone would miss it.
        expr: increase(cluster_replica_corruptions_total[1h]) > 0 or (cluster_replica_corruptions_total > 0 and time() - process_start_time_seconds < 3600)
        annotations:
          summary: 'A replica at {{ $labels.instance }} was found corrupt, and repairs itself. Check the disk and the memory'
      - alert: RepairStalled
        expr: cluster_check_failed{check="integrity"} == 1
        for: 15m
        annotations:
          summary: 'A corrupt replica at {{ $labels.instance }} is not repaired yet: cluster status shows the progress'
      - alert: ShardForked
        expr: cluster_check_failed{check="forks"} == 1
        for: 1m
        annotations:
          summary: 'A replica at {{ $labels.instance }} may have writes that its shard lacks, as after a start on an old disk. Keep that disk: cluster status says more'
      - alert: BackupStale
        # The check follows cluster_backup_age_seconds. Every node reports it, so there is one alert for a cluster.
        expr: max by (namespace, cluster) (cluster_check_failed{check="backups"}) == 1
        for: 5m
        annotations:
          summary: 'Continuous backup has stalled, so recent writes cannot be restored: cluster status shows why'
