/** What the placement simulation checks, besides the invariants of locks and sessions. */
import { invariants as common } from '../cluster/invariants.ts';

export const invariants = {
  appliedOnce: 'every acknowledged write is applied exactly once',
  serializable: common.serializable,
  replicasEqual: 'the replicas of a shard are equal',
  ownDirectory: common.ownDirectory,
  voterKept: 'no deleted replica is a voter',
  entriesKept: 'enough other hosts have the entries of a deleted replica',
  descentProven: 'a replica is deleted only if another one has all its writes',
  forksReal: 'unless a former quorum was reverted, no replica is reported or set aside as a fork',
  intactMajorityKept: 'a shard whose majority was not reverted serves its writes, or fails and keeps them',
  epochsContiguous:
    'a replica keeps a contiguous suffix of its epochs: 64, and more only while a member needs them',
  lastCopyKept: 'a rollout that waits for readiness stops before it wipes the last replica',
  leavePermitted: 'a leave is permitted in time if a host is free to take over',
  allKept: "with 'all', no replica is deleted",
  generationKept: 'a replica of another generation is kept',
  stoppedFirst:
    'a shard with a quorum gets a new generation only after a majority of its voters has durably stopped',
  overwritten: 'a restored or emptied shard has no later write, and its restore revokes no node',
  oneLog: "only an operator's command gives a shard a second log ID",
  replacedFirst: 'a voter is removed only after its replacement votes',
  quorumKept: 'no permitted leave or removal costs a quorum',
  drainedFirst: 'a node leaves every shard before it leaves the main group',
  tooFewRefused: 'a drain that would leave too few hosts is refused',
  survivesHonest: 'survives() never overstates',
  failsAlone: 'a shard without a quorum fails alone, and its errors name it',
  entryContained:
    'an entry that ends the process or never ends stops only its shard, and is skipped on every replica',
  frozenWithoutMain: 'without the main quorum, no replica is deleted',
  oldNodesFirst: 'a number takes effect only once every member supports it',
  backupWorks: common.backupWorks,
  backupComplete: 'a backup has every shard at one cut',
  recoveryComplete: common.recoveryComplete,
  callsSucceed: 'a call fails only after a fault, which no move, drain or growth is',
  converges: 'after the faults, every shard has its voters and no orphan remains',
  movesStop: 'after the faults, the moves stop',
  movesSettle: 'while the sizes of the shards only vary a little, the moves settle',
  relieved: 'a nearly full host gives replicas away',
  quiesces: 'after the faults, every idle shard quiesces',
  serves: 'after the faults, every node is ready and serves every shard',
  wayOut:
    'once a majority of intact hosts runs, and the operator has done what the messages say, every shard serves again',
  noFailure: 'no node fails by itself',
  noStorm: common.noStorm,
} as const;
