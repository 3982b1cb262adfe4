/** Names that `./internal` exports, for programs that import them from the main entry. */
export {
  /** @deprecated Import it from `@cluster/swim/internal`. */
  type CoreOptions,
  /** @deprecated Import it from `@cluster/swim/internal`. */
  decodeMetadata,
  /** @deprecated Import it from `@cluster/swim/internal`. */
  decodeTags,
  /** @deprecated Import it from `@cluster/swim/internal`. */
  encodeMetadata,
  /** @deprecated Import it from `@cluster/swim/internal`. */
  encodeTags,
  /** @deprecated Import it from `@cluster/swim/internal`. */
  FloodJoin,
  /** @deprecated Import it from `@cluster/swim/internal`. */
  type FloodJoinOptions,
  /** @deprecated Import it from `@cluster/swim/internal`. */
  type FloodPool,
  /** @deprecated Import it from `@cluster/swim/internal`. */
  isMetadata,
  /** @deprecated Import it from `@cluster/swim/quorum-lease`. */
  type LeaseAnswer,
  /** @deprecated Import it from `@cluster/swim/internal`. */
  LeaseLedger,
  /** @deprecated Import it from `@cluster/swim/internal`. */
  type LeaseLedgerState,
  /** @deprecated Import it from `@cluster/swim/quorum-lease`. */
  LeaseReplica,
  /** @deprecated Import it from `@cluster/swim/quorum-lease`. */
  type LeaseRequest,
  /** @deprecated Import it from `@cluster/swim/quorum-lease`. */
  LoggedLease,
  /** @deprecated Import it from `@cluster/swim/quorum-lease`. */
  type LoggedLeaseOptions,
  /** @deprecated Import it from `@cluster/swim/internal`. */
  type MemberRecord,
  /** @deprecated Import it from `@cluster/swim/internal`. */
  MetadataCore,
  /** @deprecated Import it from `@cluster/swim/internal`. */
  type MetadataEffect,
  /** @deprecated Import it from `@cluster/swim/internal`. */
  type MetadataInput,
  /** @deprecated Import it from `@cluster/swim/internal`. */
  type MetadataMessage,
  /** @deprecated Import it from `@cluster/swim/internal`. */
  type MetadataOptions,
  /** @deprecated Import it from `@cluster/swim/internal`. */
  type PeerRecord,
  /** @deprecated Import it from `@cluster/swim/internal`. */
  QuorumCore,
  /** @deprecated Import it from `@cluster/swim/internal`. */
  type QuorumEffect,
  /** @deprecated Import it from `@cluster/swim/internal`. */
  type QuorumInput,
  /** @deprecated Import it from `@cluster/swim/internal`. */
  type SeedFailure,
  /** @deprecated Import it from `@cluster/swim/internal`. */
  SerfCore,
  /** @deprecated Import it from `@cluster/swim/internal`. */
  type SerfEffect,
  /** @deprecated Import it from `@cluster/swim/internal`. */
  type SerfInput,
  /** @deprecated Import it from `@cluster/swim/internal`. */
  type SerfOptions,
  /** @deprecated Import it from `@cluster/swim/internal`. */
  stabilityWindowMs,
  /** @deprecated Import it from `@cluster/swim/internal`. */
  SwimCore,
  /** @deprecated Import it from `@cluster/swim/internal`. */
  type SwimEffect,
  /** @deprecated Import it from `@cluster/swim/internal`. */
  SwimEngine,
  /** @deprecated Import it from `@cluster/swim/internal`. */
  type SwimInput,
  /** @deprecated Import it from `@cluster/swim/internal`. */
  wanName,
  /** @deprecated Import it from `@cluster/swim/internal`. */
  withWanAddress,
} from './internal.ts';
