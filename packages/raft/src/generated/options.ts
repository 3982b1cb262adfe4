/** Generated from the schemas of the settings by `pnpm diagrams`. */
import type * as z from 'zod';
import type { raftConfigSchema, walConfigSchema } from '../config.ts';

type RaftConfigInputValues = z.input<typeof raftConfigSchema>;

export type RaftConfigInput = {
  /** The ID of this node. */
  nodeId: RaftConfigInputValues['nodeId'];
  /** The ID of the Raft group, the same on all its members. Default `0`, 0 to 4294967295. */
  groupId?: RaftConfigInputValues['groupId'];
  /** The voters that bootstrap the group, including this node. Use the same list on each of them, and an empty list on a node that is added later. After bootstrap, the stored configuration takes precedence. */
  voters: RaftConfigInputValues['voters'];
  /** Election priority by node: when the leader fails, the highest campaigns first. Default: 0, with ties broken by name. Use the same values on every node. A healthy leader is never preempted; use transferLeadership. Default `{}`. */
  priorities?: RaftConfigInputValues['priorities'];
  /** The heartbeat interval of the leader. Heartbeats are pipelined, so it may be shorter than the round-trip time. Default `50` ms, 1 to 3600000. */
  heartbeatMs?: RaftConfigInputValues['heartbeatMs'];
  /** The minimum election timeout. At least three heartbeats; longer where nodes pause or the network stalls. Unless you set one of the two election timeouts, both grow on slow links, until the minimum is three round trips (at most 5 s). Default `250` ms, 1 to 3600000. */
  electionTimeoutMinMs?: RaftConfigInputValues['electionTimeoutMinMs'];
  /** The maximum election timeout. Far enough above the minimum to make split votes rare. Default `500` ms, 1 to 3600000. */
  electionTimeoutMaxMs?: RaftConfigInputValues['electionTimeoutMaxMs'];
  /** Runs a pre-vote before each election, so that a partitioned node cannot depose a healthy leader. Default `true`. */
  preVote?: RaftConfigInputValues['preVote'];
  /** A leader that cannot reach a majority steps down, and voters that hear from a leader reject candidates. Default `true`. */
  checkQuorum?: RaftConfigInputValues['checkQuorum'];
  /** Quiesces an idle group to one heartbeat per second. A partitioned leader then steps down up to a second later, and is replaced up to a second later unless a write or read needs it. In a manager, quiescence ends when the program reads the leadership or listens to events. */
  quiesce?: RaftConfigInputValues['quiesce'];
  /** Under sustained writes, a follower without local callers applies entries only at this interval, in larger batches. Default: immediately; in a manager, 10. For a state machine that commits each batch to a database. 0 to 1000 ms. */
  applyEveryMs?: RaftConfigInputValues['applyEveryMs'];
  /** Lets the leader serve `read({ consistency: 'lease' })` without a round of messages. Relies on bounded clock drift. Set it on all nodes, with the same election timeouts, before the first lease read. Failover then takes at least one election timeout. Default `false`. */
  leaseReads?: RaftConfigInputValues['leaseReads'];
  /** The lease duration, as a fraction of electionTimeoutMinMs. The remainder is the margin for clock drift. Default `0.7`, 0.1 to 0.8. */
  leaseShare?: RaftConfigInputValues['leaseShare'];
  /** The maximum size of a command. Store larger values elsewhere, and replicate a reference. Default `1048576` bytes, 1024 to 268435456. */
  commandBytesMax?: RaftConfigInputValues['commandBytesMax'];
  /** The maximum size of the entries in one append message. A single larger command is still sent. Default `262144` bytes, 1024 to 268435456. */
  appendBytesMax?: RaftConfigInputValues['appendBytesMax'];
  /** The maximum size of a Raft message. Larger ones are rejected, so results of the state machine must fit too. Default `16777216` bytes, 1024 to 268435456. */
  messageBytesMax?: RaftConfigInputValues['messageBytesMax'];
  /** The maximum number of unacknowledged append messages per follower. Default `64`, 1 to 65536. */
  inflightMessagesMax?: RaftConfigInputValues['inflightMessagesMax'];
  /** The maximum number of unacknowledged bytes per follower. At least the bandwidth-delay product, or the link idles. Default `4194304` bytes, 1024 to 268435456. */
  inflightBytesMax?: RaftConfigInputValues['inflightBytesMax'];
  /** Throttles a lagging follower to catch up over a few of these periods, so that write throughput holds. Without writes, it catches up at full speed. A longer period leaves more capacity for writes. Default `5000` ms, 1 to 3600000. */
  catchUpMs?: RaftConfigInputValues['catchUpMs'];
  /** The limit on uncommitted entries at the leader. Beyond it, proposals fail with RAFT_BUSY. Default `67108864` bytes, 1024 to 268435456. */
  uncommittedBytesMax?: RaftConfigInputValues['uncommittedBytesMax'];
  /** The maximum number of proposals and reads in flight on this node. Beyond it, they fail with RAFT_BUSY. Default `8192`, 1 to 1000000. */
  pendingProposalsMax?: RaftConfigInputValues['pendingProposalsMax'];
  /** The default timeout of a proposal or read. Longer than an election takes, so that callers do not notice a leader change. Default `5000` ms, 1 to 3600000. */
  proposalTimeoutMs?: RaftConfigInputValues['proposalTimeoutMs'];
  /** The maximum size of a batch for the state machine. A single larger command is still applied. Default `1048576` bytes, 1024 to 268435456. */
  applyBytesMax?: RaftConfigInputValues['applyBytesMax'];
  /** The memory for committed entries that wait for the state machine. A larger backlog is evicted, and read from the disk when it is applied. Default: 8 MiB. With `wal.cacheBytes`, that limit applies instead. */
  applyBacklogBytesMax?: RaftConfigInputValues['applyBacklogBytesMax'];
  /** The log is compacted after this many entries, which also bounds the replay at startup. If unset, a large state without `flush` waits until the new entries have four times its size, or number 200,000. Default `50000` entries, 1 to 100000000. */
  snapshotEntries?: RaftConfigInputValues['snapshotEntries'];
  /** Like snapshotEntries, by size. Without `flush`, keep it at or above the size of the state, or snapshots dominate disk writes. Default `67108864` bytes, 1024 to 268435456. */
  snapshotBytes?: RaftConfigInputValues['snapshotBytes'];
  /** Entries that log compaction retains for lagging followers. Default `10000` entries, 0 to 100000000. */
  logTailEntries?: RaftConfigInputValues['logTailEntries'];
  /** Like logTailEntries, by size. Default `16777216` bytes, 1024 to 268435456. */
  logTailBytes?: RaftConfigInputValues['logTailBytes'];
  /** Up to this size, the log retains the entries that a follower needs after installing a snapshot. Beyond it, the follower gets a new snapshot. Default `268435456` bytes, 1024 to 268435456. */
  logBytesMax?: RaftConfigInputValues['logBytesMax'];
  /** The size of a snapshot chunk. The next chunk is sent when this one is acknowledged. If unset, chunks grow to 2 MiB on a fast link, but not beyond commandBytesMax. Default `262144` bytes, 1024 to 268435456. */
  snapshotChunkBytes?: RaftConfigInputValues['snapshotChunkBytes'];
  /** The rate limit for sending a snapshot to one follower. Default `67108864` bytes/s, 1024 to 17179869184. */
  snapshotBytesPerSecondMax?: RaftConfigInputValues['snapshotBytesPerSecondMax'];
  /** The rate limit for all snapshots that the groups of one group store or manager send together. Use the same value for each group. Default: no limit. Concurrent transfers share it, so each takes longer and needs a larger logBytesMax. 1024 to 17179869184 bytes/s. */
  snapshotBytesPerSecondTotalMax?: RaftConfigInputValues['snapshotBytesPerSecondTotalMax'];
  /** The maximum number of client sessions. Opening another closes the least recently used. Use the same value on every node. Default `4096`, 1 to 1000000. */
  sessionsMax?: RaftConfigInputValues['sessionsMax'];
  /** The number of results that each session keeps for deduplication. Use the same value on every node. Default `256`, 1 to 65536. */
  sessionResultsMax?: RaftConfigInputValues['sessionResultsMax'];
  /** Automatically readmits a voter whose data directory was wiped or rolled back, once it has caught up. If false, it has no vote until you change the membership. Default: true. */
  readmit?: RaftConfigInputValues['readmit'];
};

type WalConfigInputValues = z.input<typeof walConfigSchema>;

export type WalConfigInput = {
  /** The directory of the write-ahead log, relative to the data directory. Default `"wal"`. */
  directory?: WalConfigInputValues['directory'];
  /** The size of a WAL segment. Smaller segments are removed sooner, larger ones are created less often. Default `16777216` bytes, 4096 to 1073741824. */
  segmentBytes?: WalConfigInputValues['segmentBytes'];
  /** WAL segments are preallocated in steps of this size. Default `4194304` bytes, 4096 to 1073741824. */
  growthBytes?: WalConfigInputValues['growthBytes'];
  /** The maximum size of a group commit. A single larger write is still accepted. Default `4194304` bytes, 4096 to 536870912. */
  groupBytesMax?: WalConfigInputValues['groupBytesMax'];
  /** The memory for the applied entries of all groups in this log. Further entries are evicted, and read from the disk when needed. Default: no limit; for the shards of a manager, 32 MiB together. It does not affect compaction. With it, use `Raft.readApplied()` in place of `Raft.applied()`. */
  cacheBytes?: WalConfigInputValues['cacheBytes'];
};
