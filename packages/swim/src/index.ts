/** @packageDocumentation Gossip membership and failure detection: SWIM with Lifeguard, wire-compatible with memberlist and Serf. */
export { ClusterError, type SwimErrorCode } from './error-codes.ts';
export type { SwimConfigInput } from './generated/options.ts';
export type { DatacenterConfigInput } from './datacenter/config.ts';
export { Datacenter, type DatacenterPorts } from './datacenter/datacenter.ts';
export {
  type EndpointList,
  type MemberDirectory,
  memberDirectory,
  syncEndpoints,
  type SyncEndpointsOptions,
} from './discovery.ts';
export type { Query, QueryAnswer, QueryHandler } from './engine/serf-layer.ts';
export type { Member, MembershipEvent, MemberState, Overflow, SavedPeer, UserEvent } from './member.ts';
export type {
  Admission,
  Candidate,
  IncarnationStore,
  Keys,
  KeyStore,
  NameResolver,
  PacketCipher,
  PeerStore,
  SavedKeys,
  SwimDelegate,
  SwimPorts,
} from './ports.ts';
export { Metadata, type MetadataOverflow } from './metadata.ts';
export type { MetadataChange } from './engine/metadata-layer.ts';
export { LeaseLedger, type LeaseLedgerState } from './quorum/lease-ledger.ts';
export type { Coordinate } from './serf/vivaldi.ts';
export type { KeyChange } from './engine/gossip-keys.ts';
export type { PingTrain } from './engine/path-pings.ts';
export {
  type Cancellable,
  type JoinOptions,
  type PingOptions,
  type PoolKeyChange,
  type QueryOptions,
  type QueryReply,
  type Seeds,
  Swim,
} from './swim.ts';
export type { QuorumConfigInput } from './generated/options.ts';
export type { PartitionMode, Permission } from './quorum/modes.ts';
export type { StandDownReason } from './quorum/partition.machine.ts';
export { QuorumEngine } from './quorum/quorum-engine.ts';
export type {
  LeasePort,
  MembershipView,
  PartitionHappening,
  QuorumChannel,
  QuorumOwner,
  QuorumPorts,
} from './quorum/quorum-ports.ts';
export { fixedRoster, type Roster, type RosterChange, type RosterPort } from './quorum/roster.ts';
export type { Tags } from './wire/meta.ts';
