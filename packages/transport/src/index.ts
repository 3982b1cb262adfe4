/** @packageDocumentation Requests, messages and streams between nodes, with mTLS, priorities and reliable delivery. */
export { ClusterError, type TransportErrorCode, transportErrors } from './error-codes.ts';
export { type TransportConfig, transportConfigSchema } from './config.ts';
export type { TransportConfigInput } from './generated/options.ts';
export {
  identityOf,
  identityUri,
  type Line,
  parseIdentityUri,
  type PeerIdentity,
  type PeerRole,
} from './peer/lifecycle/identity.ts';
export { priorities, type Priority } from './peer/outgoing.ts';
export type { Certified } from './peer/lifecycle/protocol.ts';
export type { Refusal } from './peer/lifecycle/refusal.ts';
export type { Counts } from './traffic.ts';
export type { HandlerOptions, MessageContext } from './handlers.ts';
export type { RateLimit } from '@cluster/core';
export type {
  ReadableBytes,
  StreamContext,
  StreamHandler,
  StreamHandlerOptions,
  StreamOptions,
  StreamWaitOptions,
  TransportStream,
} from './stream.ts';
export type { Links } from './links.ts';
export type { ChannelStatus, ConnectionStatus, PeerEvent, PeerStatus, StreamStatus } from './status.ts';
export type { CallOptions, SendOptions } from './peer/calls.ts';
export { RemoteHandlerError } from './errors.ts';
export type {
  Compressor,
  PeerDirectory,
  Place,
  Relay,
  SecureStream,
  SecureStreamPort,
  TransportPorts,
} from './ports.ts';
export { type MessageHandler, Transport } from './transport.ts';
