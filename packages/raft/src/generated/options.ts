/** Generated from the schemas of the settings by `pnpm diagrams`. */
import type * as z from 'zod';
import type { raftConfigSchema, walConfigSchema } from '../config.ts';

type RaftConfigInputValues = z.input<typeof raftConfigSchema>;

export type RaftConfigInput = {
  /** Name of this node. */
  nodeId: RaftConfigInputValues['nodeId'];
  /** Which log of several; the same on all its voters. Default `0`, 0 to 4294967295. */
  groupId?: RaftConfigInputValues['groupId'];
  /** The nodes that vote when the group begins, this one included; the same list on each of them. Empty on a node that is added later. Once the members have changed, the log says who votes. */
  voters: RaftConfigInputValues['voters'];
  /** Order in which voters stand for election when the leader is lost, by node: the highest first. Default: 0; equal ones go by name. The same on every node. A working leader keeps the lead, whatever its priority: transferLeadership moves it. Default `{}`. */
  priorities?: RaftConfigInputValues['priorities'];
  /** Time between two heartbeats of the leader. Several times the round trip between nodes. Default `50` ms, 1 to 3600000. */
  heartbeatMs?: RaftConfigInputValues['heartbeatMs'];
  /** Shortest time without a leader before a voter stands for election. At least three heartbeats; longer where nodes pause or the network stalls. Default `250` ms, 1 to 3600000. */
  electionTimeoutMinMs?: RaftConfigInputValues['electionTimeoutMinMs'];
  /** Longest time without a leader before a voter stands for election. Far enough above the minimum that two nodes rarely stand at once. Default `500` ms, 1 to 3600000. */
  electionTimeoutMaxMs?: RaftConfigInputValues['electionTimeoutMaxMs'];
  /** Asks for support before an election, so that a node that was cut off replaces no working leader. Default `true`. */
  preVote?: RaftConfigInputValues['preVote'];
  /** A leader that reaches no majority steps down, and voters that hear from a leader refuse to vote. Default `true`. */
  checkQuorum?: RaftConfigInputValues['checkQuorum'];
  /** Sends a heartbeat a second instead of 20 while nothing happens. A leader that is cut off then believes for up to a second longer that it leads, and is replaced up to a second later if nobody needs it. In a manager: until the program asks who leads, or listens to events. */
  rests?: RaftConfigInputValues['rests'];
  /** While writes keep coming, a follower at which nobody waits applies them only this often, in larger batches. Left out: at once; in a manager, 10. For a state machine that commits each batch to a database. 0 to 1000 ms. */
  applyEveryMs?: RaftConfigInputValues['applyEveryMs'];
  /** Lets leaders answer `read({ consistency: 'lease' })` without asking others. It relies on clocks. Set it on all nodes before the first lease read, with the same election timeouts. A dead leader is then replaced no sooner than after an election timeout. Default `false`. */
  leaseReads?: RaftConfigInputValues['leaseReads'];
  /** Length of a lease, as a share of electionTimeoutMinMs. The rest is a margin for clocks that run at different speeds. Default `0.7`, 0.1 to 0.8. */
  leaseShare?: RaftConfigInputValues['leaseShare'];
  /** Largest command. Put larger values elsewhere, and their name here. Default `1048576` bytes, 1024 to 268435456. */
  commandBytesMax?: RaftConfigInputValues['commandBytesMax'];
  /** Most bytes of entries in one message. A single larger command still gets through. Default `262144` bytes, 1024 to 268435456. */
  appendBytesMax?: RaftConfigInputValues['appendBytesMax'];
  /** Largest message between nodes. Larger ones are refused, so results of the state machine must fit as well. Default `16777216` bytes, 1024 to 268435456. */
  messageBytesMax?: RaftConfigInputValues['messageBytesMax'];
  /** Appends to one follower that are not answered yet. Default `64`, 1 to 65536. */
  inflightMessagesMax?: RaftConfigInputValues['inflightMessagesMax'];
  /** Bytes sent to one follower that are not answered yet. At least bandwidth times round trip, or the link idles. Default `4194304` bytes, 1024 to 268435456. */
  inflightBytesMax?: RaftConfigInputValues['inflightBytesMax'];
  /** A follower that is far behind catches up over a few of these periods, so that writes keep their speed. When nobody writes, it gets everything at once. A longer time leaves more of the machines to the writes. Default `5000` ms, 1 to 3600000. */
  catchUpMs?: RaftConfigInputValues['catchUpMs'];
  /** Commands that the leader takes before a majority has them. Beyond it, proposals get RAFT_BUSY. Default `67108864` bytes, 1024 to 268435456. */
  uncommittedBytesMax?: RaftConfigInputValues['uncommittedBytesMax'];
  /** Proposals of this node that may be unanswered. Beyond it, they get RAFT_BUSY. Default `8192`, 1 to 1000000. */
  pendingProposalsMax?: RaftConfigInputValues['pendingProposalsMax'];
  /** Deadline of a proposal that names none. Longer than an election takes, so that callers do not notice a change of leader. Default `5000` ms, 1 to 3600000. */
  proposalTimeoutMs?: RaftConfigInputValues['proposalTimeoutMs'];
  /** Commands that the state machine gets at once. A single larger one still gets through. Default `1048576` bytes, 1024 to 268435456. */
  applyBytesMax?: RaftConfigInputValues['applyBytesMax'];
  /** A snapshot is taken after so many entries. A start applies about as many at most. Left out: a large state waits for up to 200,000, until they have four times its size. Default `50000` entries, 1 to 100000000. */
  snapshotEntries?: RaftConfigInputValues['snapshotEntries'];
  /** As snapshotEntries, by size. Keep it near the size of the state or above. Otherwise the disk writes snapshots all the time. Default `67108864` bytes, 1024 to 268435456. */
  snapshotBytes?: RaftConfigInputValues['snapshotBytes'];
  /** Entries that stay in the log although a snapshot covers them, for followers that are a little behind. Default `10000` entries, 0 to 100000000. */
  logTailEntries?: RaftConfigInputValues['logTailEntries'];
  /** As logTailEntries, by size. Default `16777216` bytes, 1024 to 268435456. */
  logTailBytes?: RaftConfigInputValues['logTailBytes'];
  /** Up to this size, the log keeps what a follower needs that catches up by a snapshot. Beyond it, the follower gets another snapshot. Default `268435456` bytes, 1024 to 268435456. */
  logBytesMax?: RaftConfigInputValues['logBytesMax'];
  /** Size of one message of a snapshot. The next follows when it is answered. Default `262144` bytes, 1024 to 268435456. */
  snapshotPieceBytes?: RaftConfigInputValues['snapshotPieceBytes'];
  /** Rate at which one follower gets a snapshot. On a slow path it gets less. Default `67108864` bytes/s, 1024 to 17179869184. */
  snapshotBytesPerSecondMax?: RaftConfigInputValues['snapshotBytesPerSecondMax'];
  /** Open client sessions. One more closes the least recently used. The same on every node. Default `4096`, 1 to 1000000. */
  sessionsMax?: RaftConfigInputValues['sessionsMax'];
  /** Results kept per session, by highest sequence. The same on every node. Default `256`, 1 to 65536. */
  sessionResultsMax?: RaftConfigInputValues['sessionResultsMax'];
  /** A voter that comes back with an empty storage or an older copy is readmitted: it has no vote until it has got everything. False: it waits until somebody changes the members. Default: true. */
  readmit?: RaftConfigInputValues['readmit'];
};

type WalConfigInputValues = z.input<typeof walConfigSchema>;

export type WalConfigInput = {
  /** The log's folder on its disk. Default `"wal"`. */
  directory?: WalConfigInputValues['directory'];
  /** Size of one file of the log. Smaller files are dropped sooner, larger ones made more rarely. Default `16777216` bytes, 4096 to 1073741824. */
  segmentBytes?: WalConfigInputValues['segmentBytes'];
  /** Files of the log are preallocated in steps of this size. Default `4194304` bytes, 4096 to 1073741824. */
  growthBytes?: WalConfigInputValues['growthBytes'];
  /** Writes that may share one flush. A single larger one is still written. Default `4194304` bytes, 4096 to 536870912. */
  groupBytesMax?: WalConfigInputValues['groupBytesMax'];
};
