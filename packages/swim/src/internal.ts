/** @packageDocumentation Internals, for tests and tools. They may change in any release. */
export type { MemberRecord, SeedFailure, SwimEffect, SwimInput } from './core/effects.ts';
export type { Message, PeerRecord } from './core/messages.ts';
export type { CoreOptions } from './core/core-context.ts';
export { redialSeqNo } from './core/redial.ts';
export { SwimCore } from './core/swim-core.ts';
export { withWanAddress } from './datacenter/config.ts';
export { FloodJoin, type FloodJoinOptions, type FloodPool, wanName } from './datacenter/flood-join.ts';
export { SwimEngine } from './engine.ts';
export type { MetadataEffect, MetadataInput } from './metadata/effects.ts';
export type { MetadataMessage } from './metadata/messages.ts';
export { MetadataCore, type MetadataOptions } from './metadata/metadata-core.ts';
export {
  type LeaseAnswer,
  LeaseLedger,
  type LeaseLedgerState,
  type LeaseRequest,
} from './quorum/lease-ledger.ts';
export { LeaseReplica, LoggedLease, type LoggedLeaseOptions } from './quorum/lease-log.ts';
export { QuorumCore } from './quorum/quorum-core.ts';
export type { QuorumEffect, QuorumInput } from './quorum/quorum-effects.ts';
export { stabilityWindowMs } from './quorum/stability.ts';
export type { SerfEffect, SerfInput } from './serf/effects.ts';
export { SerfCore, type SerfOptions } from './serf/serf-core.ts';
export { encodeMessage } from './wire/messages.ts';
export { decodeTags, encodeTags } from './wire/meta.ts';
export { decodeMetadata, encodeMetadata, isMetadata } from './wire/metadata.ts';
export { decodePacket, encodePacket } from './wire/packet.ts';
