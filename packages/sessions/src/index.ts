/** @packageDocumentation State that one node serves at a time, with a copy at another node. It runs without Node.js, on ports. */
export type { AsyncContext } from './async-context.ts';
export { sessionCalls } from './calls/call-arguments.ts';
export {
  type AnswerEpochs,
  CallNumbers,
  type CallNumbersOptions,
  type NumberedCall,
} from './calls/call-numbers.ts';
export { Caller, type CallListener, type OutgoingCall } from './calls/caller.ts';
export type { ListenOptions, SessionEvent } from './calls/event-stream.ts';
export { countAnswers, requestsIn } from './calls/batched-calls.ts';
export { type SessionsConfig, sessionsConfigSchema } from './config.ts';
export {
  type Sender,
  type SessionChannel,
  SessionEngine,
  type SessionEngineOptions,
  type SlotMove,
} from './engine.ts';
export { sessionsError, type SessionsErrorCode, sessionsErrors } from './errors.ts';
export type { OpenSession, SessionCall, SessionHandler } from './handler.ts';
export { eventsCaller, type SessionLimits } from './limits.ts';
export { localSessions } from './local-sessions.ts';
export { type Sessions, SessionService, type SessionServiceOptions } from './service.ts';
export { CopyMessage, decodeCopies } from './serving/copy-wire.ts';
export type { HomeOptions } from './serving/homes.ts';
export type { SessionInfo, SessionManager } from './session-info.ts';
export type { HomePolicy } from './slots/home-placement.ts';
export { type SlotReconcilerOptions, sessionReconcilers } from './slots/reconcilers.ts';
export { slotOf } from './slots/slot-of.ts';
export { slotCount, type SlotRecord, slotRecord } from './slots/slot-record.ts';
export {
  type AnswerKind,
  answerKinds,
  decodeFailure,
  decodeSessionRequest,
  encodeSessionRequest,
  type Reply,
  type RequestExtras,
  type SessionRequest,
} from './wire/call-wire.ts';
export { decodeEventPage, type EventPage, type NumberedEvent } from './wire/event-history.ts';
