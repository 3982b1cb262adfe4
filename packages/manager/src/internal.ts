/** @packageDocumentation The internals of this package, for tests and tools. They may change with every release. */
export { type ClusterClientParts, PortableClient } from './client/client.ts';
export { eventText } from './events/event-text.ts';
export { GracefulLeave } from './leave/graceful-leave.ts';
export { LeavePermits } from './leave/leave-permits.ts';
export { catalogueSchema, shardSettingsSchema } from './messaging/catalogue-schemas.ts';
export { catalogueIn } from './replication/catalogue/catalogue-annotations.ts';
export { CatalogueEngine, type CatalogueEngineOptions } from './replication/catalogue/catalogue-engine.ts';
export { type CatalogueRecord, countedShards } from './replication/catalogue/catalogue.ts';
export { CommandVersionUpgrade } from './replication/command-version-upgrade.ts';
export type { ComparisonEvent, EngineReport } from './divergence/comparison.machine.ts';
export { DivergenceVote } from './divergence/divergence-vote.ts';
export {
  LeaderBalancer,
  type LeaderBalancerOptions,
  leaderBalanceTimeoutsMs,
} from './leadership/leader-balance/leader-balancer.ts';
export { LeaderContact } from './replication/leader-contact.ts';
export { PortableManager } from './manager.ts';
export { MessageCodec, messageCodecHash, type MessageCodecOptions } from './messaging/codec.ts';
export type { BalancerComponent, Endpoint, PickRequest } from './queries/ports.ts';
export type { ByteHandler, MessengerComponent, PeerContext, SendOptions } from './messaging/ports.ts';
export type {
  Committed,
  LogChange,
  LogComponent,
  LogStatus,
  MemberChange,
  RosterCall,
  RosterChange,
  RosterComponent,
} from './replication/ports.ts';
export type { Components, OnComponentFailed } from './components.ts';
export type { MembershipChange, MembershipComponent, MemberView } from './membership/ports.ts';
export type { PathsComponent, PathView } from './health/ports.ts';
export type { QuorumComponent } from './quorum/ports.ts';
export type { Environment } from './environment.ts';
export { notAvailable, type UnavailableMethod } from './errors.ts';
export { SimulatedStreams } from './messaging/simulated-streams.ts';
export { messageTypeIds } from './messaging/messages.ts';
export { givenName, withNumbers, checkedValue, pathOf } from '@cluster/transactions/database';
export { type SqlToken, sqlTokens } from '@cluster/transactions/thread';
export { decodeClaim, encodeClaim, type LogClaim } from './bootstrap/log-claim.ts';
export { BootstrapCore } from './bootstrap/bootstrap-core.ts';
export { BootstrapEngine } from './bootstrap/bootstrap-engine.ts';
export type { BootstrapRequest, BootstrapResponse } from './bootstrap/inputs-and-effects.ts';
export type { BootstrapState, LocalLog, Peer } from './bootstrap/survey.ts';
export { AutopilotEngine, type AutopilotPorts, type LeaderView } from './voters/autopilot-engine.ts';
export { type Change, nextChange } from './voters/plan.ts';
