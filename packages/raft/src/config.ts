/** All settings of this package, with their defaults, limits and advice. */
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

/** The log is in memory, too, and a start reads it, which takes about a second for so many entries. */
export const defaultSnapshotEntriesMax = 200_000;

/** The settings of a replica, as a schema of zod. */
export const raftConfigSchema = z
  .strictObject({
    nodeId: nodeIdSchema.describe('Name of this node.'),
    groupId: z
      .int()
      .min(0)
      .max(0xffff_ffff)
      .default(0)
      .describe('Which log of several; the same on all its voters.'),
    voters: z
      .array(nodeIdSchema)
      .max(31)
      .describe(
        'The nodes that vote when the group begins, this one included; the same list on each of them. Empty on a node that is added later. Once the members have changed, the log says who votes.',
      ),
    priorities: z
      .record(nodeIdSchema, z.int().min(-100).max(100))
      .default({})
      .describe(
        'Order in which voters stand for election when the leader is lost, by node: the highest first. Default: 0; equal ones go by name. The same on every node. A working leader keeps the lead, whatever its priority: transferLeadership moves it.',
      ),
    heartbeatMs: milliseconds
      .default(50)
      .describe('Time between two heartbeats of the leader.')
      .meta({ unit: 'ms', advice: 'Several times the round trip between nodes.' }),
    electionTimeoutMinMs: milliseconds
      .default(250)
      .describe('Shortest time without a leader before a voter stands for election.')
      .meta({
        unit: 'ms',
        advice: 'At least three heartbeats; longer where nodes pause or the network stalls.',
      }),
    electionTimeoutMaxMs: milliseconds
      .default(500)
      .describe('Longest time without a leader before a voter stands for election.')
      .meta({ unit: 'ms', advice: 'Far enough above the minimum that two nodes rarely stand at once.' }),
    preVote: z
      .boolean()
      .default(true)
      .describe(
        'Asks for support before an election, so that a node that was cut off replaces no working leader.',
      ),
    checkQuorum: z
      .boolean()
      .default(true)
      .describe(
        'A leader that reaches no majority steps down, and voters that hear from a leader refuse to vote.',
      ),
    rests: z
      .boolean()
      .optional()
      .describe(
        'Sends a heartbeat a second instead of 20 while nothing happens. A leader that is cut off then believes for up to a second longer that it leads, and is replaced up to a second later if nobody needs it. In a manager: until the program asks who leads, or listens to events.',
      ),
    applyEveryMs: z
      .number()
      .min(0)
      .max(1000)
      .optional()
      .describe(
        'While writes keep coming, a follower at which nobody waits applies them only this often, in larger batches. Left out: at once; in a manager, 10.',
      )
      .meta({ unit: 'ms', advice: 'For a state machine that commits each batch to a database.' }),
    leaseReads: z
      .boolean()
      .default(false)
      .describe(
        "Lets leaders answer `read({ consistency: 'lease' })` without asking others. It relies on clocks. Set it on all nodes before the first lease read, with the same election timeouts. A dead leader is then replaced no sooner than after an election timeout.",
      ),
    leaseShare: z
      .number()
      .min(0.1)
      .max(0.8)
      .default(0.7)
      .describe(
        'Length of a lease, as a share of electionTimeoutMinMs. The rest is a margin for clocks that run at different speeds.',
      ),
    commandBytesMax: bytes
      .default(mebi)
      .describe('Largest command.')
      .meta({ unit: 'bytes', advice: 'Put larger values elsewhere, and their name here.' }),
    appendBytesMax: bytes
      .default(256 * kibi)
      .describe('Most bytes of entries in one message. A single larger command still gets through.')
      .meta({ unit: 'bytes' }),
    messageBytesMax: bytes
      .default(16 * mebi)
      .describe(
        'Largest message between nodes. Larger ones are refused, so results of the state machine must fit as well.',
      )
      .meta({ unit: 'bytes' }),
    inflightMessagesMax: z
      .int()
      .min(1)
      .max(65_536)
      .default(64)
      .describe('Appends to one follower that are not answered yet.'),
    inflightBytesMax: bytes
      .default(4 * mebi)
      .describe('Bytes sent to one follower that are not answered yet.')
      .meta({ unit: 'bytes', advice: 'At least bandwidth times round trip, or the link idles.' }),
    catchUpMs: milliseconds
      .default(5000)
      .describe(
        'A follower that is far behind catches up over a few of these periods, so that writes keep their speed. When nobody writes, it gets everything at once.',
      )
      .meta({ unit: 'ms', advice: 'A longer time leaves more of the machines to the writes.' }),
    uncommittedBytesMax: bytes.default(64 * mebi).meta({
      unit: 'bytes',
      advice:
        'Commands that the leader takes before a majority has them. Beyond it, proposals get RAFT_BUSY.',
    }),
    pendingProposalsMax: z
      .int()
      .min(1)
      .max(1_000_000)
      .default(8192)
      .describe('Proposals of this node that may be unanswered. Beyond it, they get RAFT_BUSY.'),
    proposalTimeoutMs: milliseconds.default(5000).describe('Deadline of a proposal that names none.').meta({
      unit: 'ms',
      advice: 'Longer than an election takes, so that callers do not notice a change of leader.',
    }),
    applyBytesMax: bytes.default(mebi).meta({
      unit: 'bytes',
      advice: 'Commands that the state machine gets at once. A single larger one still gets through.',
    }),
    snapshotEntries: z.int().min(1).max(100_000_000).default(50_000).meta({
      unit: 'entries',
      advice:
        'A snapshot is taken after so many entries. A start applies about as many at most. Left out: a large state waits for up to 200,000, until they have four times its size.',
    }),
    snapshotBytes: bytes.default(64 * mebi).meta({
      unit: 'bytes',
      advice:
        'As snapshotEntries, by size. Keep it near the size of the state or above. Otherwise the disk writes snapshots all the time.',
    }),
    logTailEntries: z.int().min(0).max(100_000_000).default(10_000).meta({
      unit: 'entries',
      advice:
        'Entries that stay in the log although a snapshot covers them, for followers that are a little behind.',
    }),
    logTailBytes: bytes.default(16 * mebi).meta({ unit: 'bytes', advice: 'As logTailEntries, by size.' }),
    logBytesMax: bytes.default(256 * mebi).meta({
      unit: 'bytes',
      advice:
        'Up to this size, the log keeps what a follower needs that catches up by a snapshot. Beyond it, the follower gets another snapshot.',
    }),
    snapshotPieceBytes: bytes.default(256 * kibi).meta({
      unit: 'bytes',
      advice: 'Size of one message of a snapshot. The next follows when it is answered.',
    }),
    snapshotBytesPerSecondMax: z
      .int()
      .min(kibi)
      .max(kibi * mebi * 16)
      .default(64 * mebi)
      .meta({
        unit: 'bytes/s',
        advice: 'Rate at which one follower gets a snapshot. On a slow path it gets less.',
      }),
    sessionsMax: z
      .int()
      .min(1)
      .max(1_000_000)
      .default(4096)
      .describe('Open client sessions. One more closes the least recently used. The same on every node.'),
    sessionResultsMax: z
      .int()
      .min(1)
      .max(65_536)
      .default(256)
      .describe('Results kept per session, by highest sequence. The same on every node.'),
    readmit: z
      .boolean()
      .optional()
      .describe(
        'A voter that comes back with an empty storage or an older copy is readmitted: it has no vote until it has got everything. False: it waits until somebody changes the members. Default: true.',
      ),
  })
  .superRefine((config, context) => {
    const rule = (holds: boolean, key: keyof typeof config, message: string): void => {
      if (!holds) context.addIssue({ code: 'custom', path: [key], message });
    };
    const { voters, nodeId, heartbeatMs, electionTimeoutMinMs, electionTimeoutMaxMs } = config;
    rule(
      voters.length === 0 || voters.includes(nodeId),
      'voters',
      `must contain this node, ${nodeId}, or nobody`,
    );
    rule(new Set(voters).size === voters.length, 'voters', 'must not name a node twice');
    rule(!config.leaseReads || config.checkQuorum, 'leaseReads', 'needs checkQuorum');
    rule(
      !config.leaseReads || electionTimeoutMinMs * config.leaseShare > heartbeatMs,
      'leaseShare',
      'must leave a lease longer than a heartbeat, or it is never in force',
    );
    rule(electionTimeoutMinMs >= 2 * heartbeatMs, 'electionTimeoutMinMs', 'must be at least two heartbeats');
    rule(
      electionTimeoutMaxMs > electionTimeoutMinMs,
      'electionTimeoutMaxMs',
      'must be above electionTimeoutMinMs',
    );
    const payload = Math.max(config.commandBytesMax, config.appendBytesMax, config.snapshotPieceBytes) + kibi;
    rule(
      config.messageBytesMax >= payload,
      'messageBytesMax',
      'must exceed commandBytesMax, appendBytesMax and snapshotPieceBytes by 1 KiB',
    );
    rule(config.logTailBytes <= config.logBytesMax, 'logTailBytes', 'must not be above logBytesMax');
    rule(
      config.commandBytesMax <= maxFrameBytes / 2,
      'commandBytesMax',
      'must fit the log several times over',
    );
  });

/** The settings of a replica, with every default filled in. */
export type RaftConfig = z.output<typeof raftConfigSchema>;

/** The settings of the write-ahead log, as a schema of zod. */
export const walConfigSchema = z.strictObject({
  directory: z.string().min(1).default('wal').describe("The log's folder on its disk."),
  segmentBytes: z
    .int()
    .min(4 * kibi)
    .max(kibi * mebi)
    .default(16 * mebi)
    .meta({
      unit: 'bytes',
      advice: 'Size of one file of the log. Smaller files are dropped sooner, larger ones made more rarely.',
    }),
  growthBytes: z
    .int()
    .min(4 * kibi)
    .max(kibi * mebi)
    .default(4 * mebi)
    .meta({
      unit: 'bytes',
      advice: 'Files of the log are preallocated in steps of this size.',
    }),
  groupBytesMax: z
    .int()
    .min(4 * kibi)
    .max(maxFrameBytes / 2)
    .default(4 * mebi)
    .meta({
      unit: 'bytes',
      advice: 'Writes that may share one flush. A single larger one is still written.',
    }),
});

/** The settings of the write-ahead log, with every default filled in. */
export type WalConfig = z.output<typeof walConfigSchema>;
