/** Names that other entries export, for programs that import them from the main one. */
export {
  /** @deprecated Import it from `@cluster/manager/node`, with `create()`. */
  PortableManager as ClusterNetworkManager,
  /** @deprecated Import it from `@cluster/manager/node`, with `connect()`. */
  PortableClient as ClusterClient,
  /** @deprecated Import it from `@cluster/manager/internal`. */
  type BalancerComponent,
  /** @deprecated Import it from `@cluster/manager/internal`. */
  type ByteHandler,
  /** @deprecated Import it from `@cluster/manager/internal`. */
  type ClusterClientParts,
  /** @deprecated Import it from `@cluster/manager/internal`. */
  type Committed,
  /** @deprecated Import it from `@cluster/manager/internal`. */
  type Components,
  /** @deprecated Import it from `@cluster/manager/internal`. */
  type Endpoint,
  /** @deprecated Import it from `@cluster/manager/internal`. */
  type Environment,
  /** @deprecated Import it from `@cluster/manager/internal`. */
  type LogChange,
  /** @deprecated Import it from `@cluster/manager/internal`. */
  type LogComponent,
  /** @deprecated Import it from `@cluster/manager/internal`. */
  type LogStatus,
  /** @deprecated Import it from `@cluster/manager/internal`. */
  type MemberChange,
  /** @deprecated Import it from `@cluster/manager/internal`. */
  type MembershipChange,
  /** @deprecated Import it from `@cluster/manager/internal`. */
  type MembershipComponent,
  /** @deprecated Import it from `@cluster/manager/internal`. */
  type MemberView,
  /** @deprecated Import it from `@cluster/manager/internal`. */
  MessageCodec,
  /** @deprecated Import it from `@cluster/manager/internal`. */
  messageCodecHash,
  /** @deprecated Import it from `@cluster/manager/internal`. */
  type MessageCodecOptions,
  /** @deprecated Import it from `@cluster/manager/internal`. */
  messageTypeIds,
  /** @deprecated Import it from `@cluster/manager/internal`. */
  type MessengerComponent,
  /** @deprecated Import it from `@cluster/manager/internal`. */
  notAvailable,
  /** @deprecated Import it from `@cluster/manager/internal`. */
  type OnComponentFailed,
  /** @deprecated Import it from `@cluster/manager/internal`. */
  type PathsComponent,
  /** @deprecated Import it from `@cluster/manager/internal`. */
  type PathView,
  /** @deprecated Import it from `@cluster/manager/internal`. */
  type PeerContext,
  /** @deprecated Import it from `@cluster/manager/internal`. */
  type PickRequest,
  /** @deprecated Import it from `@cluster/manager/internal`. */
  type QuorumComponent,
  /** @deprecated Import it from `@cluster/manager/internal`. */
  type RosterCall,
  /** @deprecated Import it from `@cluster/manager/internal`. */
  type RosterChange,
  /** @deprecated Import it from `@cluster/manager/internal`. */
  type RosterComponent,
  /** @deprecated Import it from `@cluster/manager/internal`. */
  type SendOptions,
  /** @deprecated Import it from `@cluster/manager/internal`. */
  type SqlToken,
  /** @deprecated Import it from `@cluster/manager/internal`. */
  sqlTokens,
  /** @deprecated Import it from `@cluster/manager/internal`. */
  type UnavailableMethod,
} from '../internal.ts';
