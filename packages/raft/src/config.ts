/** All settings of this package, with their defaults, limits and advice. */
import { type DerivedDefaults, refuseSetting } from '@cluster/core/support';
import * as z from 'zod';
import { maxFrameBytes } from './wal/format.ts';

const kibi = 1024;
const mebi = 1024 * 1024;
const milliseconds = z.int().min(1).max(3_600_000);
const bytes = z
  .int()
  .min(1024)
  .max(256 * mebi);

export const nodeIdSchema = z
  .string()
  .regex(/^[A-Za-z0-9._-]{1,128}$/, 'must be 1 to 128 letters, digits, dots, underscores or hyphens');

/** The log is also in memory, and is read at startup, which takes about a second for this many entries. */
export const defaultSnapshotEntriesMax = 200_000;

/** The zod schema of a replica's settings. */
export const raftConfigSchema = z
  .strictObject({
    nodeId: nodeIdSchema.describe('The ID of this node.'),
    groupId: z
      .int()
      .min(0)
      .max(0xffff_ffff)
      .default(0)
      .describe('The ID of the Raft group, the same on all its members.'),
    voters: z
      .array(nodeIdSchema)
      .max(31)
      .describe(
        'The voters that bootstrap the group, including this node. Use the same list on each of them, and an empty list on a node that is added later. After bootstrap, the stored configuration takes precedence.',
      ),
    priorities: z
      .record(nodeIdSchema, z.int().min(-100).max(100))
      .default({})
      .describe(
        'Election priority by node: when the leader fails, the highest campaigns first. Default: 0, with ties broken by name. Use the same values on every node. A healthy leader is never preempted; use transferLeadership.',
      ),
    heartbeatMs: milliseconds.default(50).describe('The heartbeat interval of the leader.').meta({
      unit: 'ms',
      advice: 'Heartbeats are pipelined, so it may be shorter than the round-trip time.',
    }),
    electionTimeoutMinMs: milliseconds.default(250).describe('The minimum election timeout.').meta({
      unit: 'ms',
      advice:
        'At least three heartbeats; longer where nodes pause or the network stalls. Unless you set one of the two election timeouts, both grow on slow links, until the minimum is three round trips (at most 5 s).',
    }),
    electionTimeoutMaxMs: milliseconds
      .default(500)
      .describe('The maximum election timeout.')
      .meta({ unit: 'ms', advice: 'Far enough above the minimum to make split votes rare.' }),
    preVote: z
      .boolean()
      .default(true)
      .describe(
        'Runs a pre-vote before each election, so that a partitioned node cannot depose a healthy leader.',
      ),
    checkQuorum: z
      .boolean()
      .default(true)
      .describe(
        'A leader that cannot reach a majority steps down, and voters that hear from a leader reject candidates.',
      ),
    quiesce: z
      .boolean()
      .optional()
      .describe(
        'Quiesces an idle group to one heartbeat per second. A partitioned leader then steps down up to a second later, and is replaced up to a second later unless a write or read needs it. In a manager, quiescence ends when the program reads the leadership or listens to events.',
      ),
    applyEveryMs: z
      .number()
      .min(0)
      .max(1000)
      .optional()
      .describe(
        'Under sustained writes, a follower without local callers applies entries only at this interval, in larger batches. Default: immediately; in a manager, 10.',
      )
      .meta({ unit: 'ms', advice: 'For a state machine that commits each batch to a database.' }),
    leaseReads: z
      .boolean()
      .default(false)
      .describe(
        "Lets the leader serve `read({ consistency: 'lease' })` without a round of messages. Relies on bounded clock drift. Set it on all nodes, with the same election timeouts, before the first lease read. Failover then takes at least one election timeout.",
      ),
    leaseShare: z
      .number()
      .min(0.1)
      .max(0.8)
      .default(0.7)
      .describe(
        'The lease duration, as a fraction of electionTimeoutMinMs. The remainder is the margin for clock drift.',
      ),
    commandBytesMax: bytes
      .default(mebi)
      .describe('The maximum size of a command.')
      .meta({ unit: 'bytes', advice: 'Store larger values elsewhere, and replicate a reference.' }),
    appendBytesMax: bytes
      .default(256 * kibi)
      .describe(
        'The maximum size of the entries in one append message. A single larger command is still sent.',
      )
      .meta({ unit: 'bytes' }),
    messageBytesMax: bytes
      .default(16 * mebi)
      .describe(
        'The maximum size of a Raft message. Larger ones are rejected, so results of the state machine must fit too.',
      )
      .meta({ unit: 'bytes' }),
    inflightMessagesMax: z
      .int()
      .min(1)
      .max(65_536)
      .default(64)
      .describe('The maximum number of unacknowledged append messages per follower.'),
    inflightBytesMax: bytes
      .default(4 * mebi)
      .describe('The maximum number of unacknowledged bytes per follower.')
      .meta({ unit: 'bytes', advice: 'At least the bandwidth-delay product, or the link idles.' }),
    catchUpMs: milliseconds
      .default(5000)
      .describe(
        'Throttles a lagging follower to catch up over a few of these periods, so that write throughput holds. Without writes, it catches up at full speed.',
      )
      .meta({ unit: 'ms', advice: 'A longer period leaves more capacity for writes.' }),
    uncommittedBytesMax: bytes.default(64 * mebi).meta({
      unit: 'bytes',
      advice: 'The limit on uncommitted entries at the leader. Beyond it, proposals fail with RAFT_BUSY.',
    }),
    pendingProposalsMax: z
      .int()
      .min(1)
      .max(1_000_000)
      .default(8192)
      .describe(
        'The maximum number of proposals and reads in flight on this node. Beyond it, they fail with RAFT_BUSY.',
      ),
    proposalTimeoutMs: milliseconds
      .default(5000)
      .describe('The default timeout of a proposal or read.')
      .meta({
        unit: 'ms',
        advice: 'Longer than an election takes, so that callers do not notice a leader change.',
      }),
    applyBytesMax: bytes.default(mebi).meta({
      unit: 'bytes',
      advice: 'The maximum size of a batch for the state machine. A single larger command is still applied.',
    }),
    applyBacklogBytesMax: z
      .int()
      .min(0)
      .optional()
      .describe(
        'The memory for committed entries that wait for the state machine. A larger backlog is evicted, and read from the disk when it is applied. Default: 8 MiB.',
      )
      .meta({ unit: 'bytes', advice: 'With `wal.cacheBytes`, that limit applies instead.' }),
    snapshotEntries: z.int().min(1).max(100_000_000).default(50_000).meta({
      unit: 'entries',
      advice:
        'The log is compacted after this many entries, which also bounds the replay at startup. If unset, a large state without `flush` waits until the new entries have four times its size, or number 200,000.',
    }),
    snapshotBytes: bytes.default(64 * mebi).meta({
      unit: 'bytes',
      advice:
        'Like snapshotEntries, by size. Without `flush`, keep it at or above the size of the state, or snapshots dominate disk writes.',
    }),
    logTailEntries: z.int().min(0).max(100_000_000).default(10_000).meta({
      unit: 'entries',
      advice: 'Entries that log compaction retains for lagging followers.',
    }),
    logTailBytes: bytes.default(16 * mebi).meta({ unit: 'bytes', advice: 'Like logTailEntries, by size.' }),
    logBytesMax: bytes.default(256 * mebi).meta({
      unit: 'bytes',
      advice:
        'Up to this size, the log retains the entries that a follower needs after installing a snapshot. Beyond it, the follower gets a new snapshot.',
    }),
    snapshotChunkBytes: bytes.default(256 * kibi).meta({
      unit: 'bytes',
      advice:
        'The size of a snapshot chunk. The next chunk is sent when this one is acknowledged. If unset, chunks grow to 2 MiB on a fast link, but not beyond commandBytesMax.',
    }),
    snapshotBytesPerSecondMax: z
      .int()
      .min(kibi)
      .max(kibi * mebi * 16)
      .default(64 * mebi)
      .meta({
        unit: 'bytes/s',
        advice: 'The rate limit for sending a snapshot to one follower.',
      }),
    snapshotBytesPerSecondTotalMax: z
      .int()
      .min(kibi)
      .max(kibi * mebi * 16)
      .optional()
      .describe(
        'The rate limit for all snapshots that the groups of one group store or manager send together. Use the same value for each group. Default: no limit.',
      )
      .meta({
        unit: 'bytes/s',
        advice: 'Concurrent transfers share it, so each takes longer and needs a larger logBytesMax.',
      }),
    sessionsMax: z
      .int()
      .min(1)
      .max(1_000_000)
      .default(4096)
      .describe(
        'The maximum number of client sessions. Opening another closes the least recently used. Use the same value on every node.',
      ),
    sessionResultsMax: z
      .int()
      .min(1)
      .max(65_536)
      .default(256)
      .describe(
        'The number of results that each session keeps for deduplication. Use the same value on every node.',
      ),
    readmit: z
      .boolean()
      .optional()
      .describe(
        'Automatically readmits a voter whose data directory was wiped or rolled back, once it has caught up. If false, it has no vote until you change the membership. Default: true.',
      ),
  })
  .superRefine((config, context) => {
    const rule = (
      holds: boolean,
      key: keyof typeof config,
      message: string,
      derived?: DerivedDefaults,
    ): void => {
      if (!holds) refuseSetting(context, key, message, derived);
    };
    const { voters, nodeId, heartbeatMs, electionTimeoutMinMs, electionTimeoutMaxMs } = config;
    const fiveHeartbeats = {
      electionTimeoutMinMs: 5 * heartbeatMs,
      heartbeatMs: Math.ceil(electionTimeoutMinMs / 5),
    };
    rule(
      voters.length === 0 || voters.includes(nodeId),
      'voters',
      `must contain this node (${nodeId}), or be empty`,
    );
    rule(new Set(voters).size === voters.length, 'voters', 'must not contain duplicates');
    rule(!config.leaseReads || config.checkQuorum, 'leaseReads', 'requires checkQuorum');
    rule(
      !config.leaseReads || electionTimeoutMinMs * config.leaseShare > heartbeatMs,
      'leaseShare',
      'must make the lease longer than a heartbeat interval',
      {
        heartbeatMs: Math.floor((electionTimeoutMinMs * config.leaseShare) / 2),
        electionTimeoutMinMs: Math.ceil((2 * heartbeatMs) / config.leaseShare),
      },
    );
    rule(
      electionTimeoutMinMs >= 2 * heartbeatMs,
      'electionTimeoutMinMs',
      'must be at least two heartbeats',
      fiveHeartbeats,
    );
    rule(
      electionTimeoutMaxMs > electionTimeoutMinMs,
      'electionTimeoutMaxMs',
      'must be above electionTimeoutMinMs',
      {
        electionTimeoutMaxMs: 2 * electionTimeoutMinMs,
        electionTimeoutMinMs: Math.ceil(electionTimeoutMaxMs / 2),
      },
    );
    const payloads = ['commandBytesMax', 'appendBytesMax', 'snapshotChunkBytes'] as const;
    const payload = Math.max(...payloads.map((key) => config[key])) + kibi;
    const payloadMax = config.messageBytesMax - kibi;
    const smaller = payloads.filter((key) => config[key] > payloadMax).map((key) => [key, payloadMax]);
    rule(
      config.messageBytesMax >= payload,
      'messageBytesMax',
      'must exceed commandBytesMax, appendBytesMax and snapshotChunkBytes by 1 KiB',
      { messageBytesMax: payload, ...Object.fromEntries(smaller) },
    );
    rule(config.logTailBytes <= config.logBytesMax, 'logTailBytes', 'must not be above logBytesMax', {
      logTailBytes: Math.max(kibi, Math.floor(config.logBytesMax / 16)),
    });
    rule(
      config.commandBytesMax <= maxFrameBytes / 2,
      'commandBytesMax',
      'must not exceed half of the maximum WAL frame size',
    );
  });

/** Without `snapshotChunkBytes`, snapshot chunks grow to this size. */
export const defaultSnapshotChunkBytesMax: number = 2 * mebi;

/** The settings of a replica, with every default filled in. */
export type RaftConfig = z.output<typeof raftConfigSchema>;

/** The zod schema of the write-ahead log's settings. */
export const walConfigSchema = z.strictObject({
  directory: z
    .string()
    .min(1)
    .default('wal')
    .describe('The directory of the write-ahead log, relative to the data directory.'),
  segmentBytes: z
    .int()
    .min(4 * kibi)
    .max(kibi * mebi)
    .default(16 * mebi)
    .meta({
      unit: 'bytes',
      advice:
        'The size of a WAL segment. Smaller segments are removed sooner, larger ones are created less often.',
    }),
  growthBytes: z
    .int()
    .min(4 * kibi)
    .max(kibi * mebi)
    .default(4 * mebi)
    .meta({
      unit: 'bytes',
      advice: 'WAL segments are preallocated in steps of this size.',
    }),
  groupBytesMax: z
    .int()
    .min(4 * kibi)
    .max(maxFrameBytes / 2)
    .default(4 * mebi)
    .meta({
      unit: 'bytes',
      advice: 'The maximum size of a group commit. A single larger write is still accepted.',
    }),
  cacheBytes: z
    .int()
    .min(0)
    .optional()
    .describe(
      'The memory for the applied entries of all groups in this log. Further entries are evicted, and read from the disk when needed. Default: no limit; for the shards of a manager, 32 MiB together.',
    )
    .meta({
      unit: 'bytes',
      advice:
        'It does not affect compaction. With it, use `Raft.readApplied()` in place of `Raft.applied()`.',
    }),
});

/** The settings of the write-ahead log, with every default filled in. */
export type WalConfig = z.output<typeof walConfigSchema>;
