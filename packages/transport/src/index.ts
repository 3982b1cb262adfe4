/** @packageDocumentation Requests, messages and streams between nodes, with mTLS, priorities and reliable delivery. */
export { ClusterError, type TransportErrorCode } from './error-codes.ts';
export type { TransportConfigInput } from './generated/options.ts';
export type { PeerIdentity } from './peer/lifecycle/identity.ts';
export type { Priority } from './peer/outgoing.ts';
export type { Refusal } from './peer/lifecycle/refusal.ts';
export type { Counts } from './traffic.ts';
export type { HandlerOptions, MessageContext } from './handlers.ts';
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
export type { ChannelStatus, PeerEvent, PeerStatus } from './status.ts';
export type { SendOptions } from './peer/calls.ts';
export { RemoteHandlerError } from './errors.ts';
export type {
  Compressor,
  PeerDirectory,
  Place,
  SecureStream,
  SecureStreamPort,
  TransportPorts,
} from './ports.ts';
export { type MessageHandler, Transport } from './transport.ts';
