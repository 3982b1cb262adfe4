/** @packageDocumentation Internals for tests and tools. They may change in any release. */
export { type Attempt, dialPlace } from './staggered-dial.ts';
export type { TransportCoreConfig } from './peer/lifecycle/state.ts';
export type { Hello } from './wire/messages.ts';
export { isRefusal } from './peer/lifecycle/identity.ts';
export type { TransportEffect, TransportInput } from './peer/lifecycle/protocol.ts';
export { TransportCore } from './peer/lifecycle/transport-core.ts';
export type { ByteStream, StreamHandlers } from './peer/byte-stream.ts';
export type { Call } from './peer/calls.ts';
export { TransportEngine } from './transport-engine.ts';
export { handlerError } from './errors.ts';
export type { EngineContext, EngineHandler, InboundRequest } from './handlers.ts';
export type { StreamAcceptor } from './peer/streams.ts';
export { engineOf } from './transport.ts';
export type { LineEvent } from './status.ts';
export { encodeFrame, flagBits, frameTypes, type FrameType, headerBytes, writeHeader } from './wire/frame.ts';
export { type FrameFault, FrameParser, type FrameSink } from './wire/parser.ts';
