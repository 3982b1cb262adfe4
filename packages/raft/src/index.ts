/**
 * @packageDocumentation Raft consensus: leader election and a replicated, durable log. Portable; `./node` binds it to
 * Node.
 */
export { ClusterError, type RaftErrorCode, raftErrors } from './error-codes.ts';
export type {
  ChangeOptions,
  FollowerStatus,
  ProposeOptions,
  RaftEvent,
  RaftStatus,
  ReadOptions,
  StrangerStatus,
} from './api.ts';
export type { Backup } from './backup/backup.ts';
export type { BackupLabel } from './backup/format.ts';
export { type BackedUpLog, LogCopy, type NewSoleVoter, type ReplicaStorage } from './backup/log-copy.ts';
export { backupOfSeed, type LogSeed } from './backup/seed.ts';
export { groupChannels, type GroupChannelsOptions } from './channels.ts';
export { ElectionPacer, type PacedTimer } from './election-pacer.ts';
export { Keepalives } from './keepalives.ts';
export type { KeepalivePort, KeepaliveUser } from './ports.ts';
export { type RaftConfig, raftConfigSchema, type WalConfig, walConfigSchema } from './config.ts';
export { crc32c } from './crc32c.ts';
export type { RaftConfigInput, WalConfigInput } from './generated/options.ts';
export type { Configuration } from './core/configuration.ts';
export type { MemberChange, MemberKind } from './core/configuration-changes.ts';
export type {
  AppliedEntry,
  Entry,
  EntryKind,
  HardState,
  LogBase,
  Role,
  SessionChange,
  SessionKey,
  SessionRecord,
  SnapshotId,
  SnapshotMeta,
  SnapshotProgress,
  Transition,
} from './core/types.ts';
export { isRestoredFrom } from './core/origin.ts';
export type { Epoch, Lineage } from './core/epochs.ts';
export type { Annotations, LogLoss } from './core/storages.ts';
export {
  GroupStorage,
  type GroupStorageOptions,
  type OpenGroup,
  type StoredPosition,
} from './group-storage.ts';
export { LogCache, type LogCacheShare } from './log-cache.ts';
export { MemoryLogStorage } from './memory-storage.ts';
export type {
  ApplyBatch,
  ByteSource,
  CompactionMeta,
  ChannelLinks,
  LogOutline,
  LogStorage,
  LogWrite,
  RaftChannel,
  RaftPorts,
  RecoveredLog,
  RecoverOptions,
  SimpleStateMachine,
  SnapshotStorage,
  StateImages,
  StateMachine,
  StoredSnapshot,
  WithSimpleStateMachine,
} from './ports.ts';
export type { AppliedCommands } from './applied-commands.ts';
export { Raft, type WaitOptions } from './raft.ts';
export type { ProposalResult } from './calls.ts';
export { toStateMachine } from './simple-state-machine.ts';
export type { DiskWatch } from './disk-retry.ts';
export { SnapshotRateLimiter } from './snapshots/rate-limiter.ts';
export { SnapshotFiles, type SnapshotFilesOptions } from './snapshots/snapshot-files.ts';
export { annotationsMax } from './storages-codec.ts';
export { channelOver, type ChannelOverOptions, type ChannelTransport } from './transport-channel.ts';
export { WriteAheadLog, type WriteAheadLogOptions } from './wal/write-ahead-log.ts';
export {
  type MessageHeader,
  messageHeaderOf,
  raftCodecHash,
  raftLabelCodecHash,
  raftRestCodecHash,
} from './wire.ts';
