/** @packageDocumentation Internals for tests and tools. They may change in any release. */
export { identityOf } from './peer/lifecycle/identity.ts';
export { priorities } from './peer/outgoing.ts';
export type { Hello } from './wire/messages.ts';
export type { Certified, TransportEffect, TransportInput } from './peer/lifecycle/protocol.ts';
export { TransportCore } from './peer/lifecycle/transport-core.ts';
export type { ByteStream, StreamHandlers } from './peer/byte-stream.ts';
export { encodeFrame, flagBits, frameTypes, type FrameType, headerBytes, writeHeader } from './wire/frame.ts';
export { FrameParser } from './wire/parser.ts';
