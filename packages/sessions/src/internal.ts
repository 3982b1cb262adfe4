/** @packageDocumentation Deprecated: the main entry point exports all of these names. */
export { randomCaller } from './calls/call-numbers.ts';
export { EventStreams } from './calls/event-stream.ts';
export { type SendSessionRequest, SessionCalls } from './calls/session-calls.ts';
export type { PendingRequest } from './serving/request-queue.ts';
export { decodeSessionAnswer, hasExtras, noBytes, sessionCodecHash } from './wire/call-wire.ts';
