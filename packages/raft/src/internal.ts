/** @packageDocumentation Internals for tests and tools. They may change with every release. */
export {
  type Changed,
  type ChangeProblem,
  enterJoint,
  leaveJoint,
  simpleChange,
} from './core/configuration-changes.ts';
export { isJoint, membersOf } from './core/configuration.ts';
export type { RaftEffect, RaftInput } from './core/inputs-and-effects.ts';
export { encodeJump } from './core/jump-entries.ts';
export type { Label } from './core/label.ts';
export type { LogView } from './core/log.ts';
export { decodeConfiguration, encodeConfiguration } from './core/membership.ts';
export type { RaftMessage } from './core/messages.ts';
export {
  committedIndex,
  jointCommittedIndex,
  type JointVoters,
  jointVoteResult,
  majorityOf,
  type VoteResult,
  voteResult,
} from './core/quorum.ts';
export { type CoreCheckpoint, RaftCore } from './core/raft-core.ts';
export { confirmsRead, type Placed, type Rules, thesisRules } from './core/rules.ts';
export type { CoreConfig } from './core/state.ts';
export { drawStart, lastStart, type StorageRecord, type Storages, withStart } from './core/storages.ts';
export { crc32c } from './crc32c.ts';
export { GroupStorage, type GroupStorageOptions, type OpenGroup } from './group-storage.ts';
export { RaftReplica } from './replica.ts';
export { decodeStorages, encodeStorages } from './storages-codec.ts';
export { raftView } from './view.ts';
export type { Flush, FlushPurpose } from './wal/flushing.ts';
export { cutWal, inspectWal, type WalReport, type WalSegmentReport } from './wal/repair.ts';
export { decodeMessage, type Decoded, encodeMessage, type Envelope } from './wire.ts';
