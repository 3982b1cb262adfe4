/** @packageDocumentation What this package is made of, for tests and tools. It may change with every release. */
export { type ClusterClientParts, PortableClient } from './client/client.ts';
export { eventText } from './health/event-text.ts';
export { PortableManager } from './manager.ts';
export { MessageCodec, messageCodecHash, type MessageCodecOptions } from './messages/codec.ts';
export type {
  BalancerComponent,
  ByteHandler,
  Committed,
  Components,
  Endpoint,
  LogChange,
  LogComponent,
  LogStatus,
  MemberChange,
  MembershipChange,
  MembershipComponent,
  MemberView,
  MessengerComponent,
  OnComponentFailed,
  PathsComponent,
  PathView,
  PeerContext,
  PickRequest,
  QuorumComponent,
  RosterCall,
  RosterChange,
  RosterComponent,
  SendOptions,
} from './components.ts';
export type { Environment } from './compose/environment.ts';
export { shownState } from './compose/shown-state.ts';
export { notAvailable, type UnavailableMethod } from './errors.ts';
export { messageTypeIds } from './messages/messages.ts';
export { givenName, withNumbers, checkedValue, pathOf } from '@cluster/transactions/internal';
export { type SqlToken, sqlTokens } from '@cluster/transactions/thread';
export { decodeClaim, encodeClaim, type LogClaim } from './beginning/log-claim.ts';
export { type KnownPeer, LogChoice, type LogChoicePorts } from './beginning/log-choice.ts';
export { judge, type Verdict } from './beginning/log-rule.ts';
