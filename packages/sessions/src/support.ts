/** @packageDocumentation What the other @cluster packages use. It is not public API, and may change in any release. */
export type { AsyncContext } from './async-context.ts';
export { sessionCalls } from './calls/call-arguments.ts';
export { type KnownSessionStore, randomCaller } from './calls/call-numbers.ts';
export type { CallListener } from './calls/caller.ts';
export type { SendSessionRequest } from './calls/session-calls.ts';
export { type SessionsConfig, sessionsConfigSchema } from './config.ts';
export type { SlotMove } from './engine.ts';
export { sessionsErrors } from './errors.ts';
export type { PendingRequest } from './serving/request-queue.ts';
export { sessionReconcilers } from './slots/reconcilers.ts';
export { slotOf } from './slots/slot-of.ts';
export { type SlotRecord, slotRecord } from './slots/slot-record.ts';
export {
  answerKinds,
  decodeSessionAnswer,
  encodeSessionRequest,
  hasExtras,
  noBytes,
  sessionCodecHash,
  type SessionRequest,
} from './wire/call-wire.ts';
