/** @packageDocumentation Stateful sessions with one owner at a time and a backup replica. Portable: all I/O goes through ports. */
export type { AsyncContext } from './async-context.ts';
export { sessionCalls } from './calls/call-arguments.ts';
export {
  type AnswerEpochs,
  CallNumbers,
  type CallNumbersOptions,
  type KnownSession,
  type KnownSessionStore,
  type NumberedCall,
  randomCaller,
} from './calls/call-numbers.ts';
export { Caller, type CallListener, type OutgoingCall } from './calls/caller.ts';
export { EventStreams, type ListenOptions, type SessionEvent } from './calls/event-stream.ts';
export { type SendSessionRequest, SessionCalls } from './calls/session-calls.ts';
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
export { CopyMessage, decodeCopies } from './serving/backup-wire.ts';
export type { HomeOptions } from './serving/homes.ts';
export type { PendingRequest } from './serving/request-queue.ts';
export type { SessionInfo, SessionManager } from './session-info.ts';
export type { HomePolicy } from './slots/home-placement.ts';
export { type SlotReconcilerOptions, sessionReconcilers } from './slots/reconcilers.ts';
export { slotOf } from './slots/slot-of.ts';
export { slotCount, type SlotRecord, slotRecord } from './slots/slot-record.ts';
export {
  type AnswerKind,
  answerKinds,
  decodeFailure,
  decodeSessionAnswer,
  decodeSessionRequest,
  encodeSessionRequest,
  hasExtras,
  noBytes,
  type Reply,
  type RequestExtras,
  sessionCodecHash,
  type SessionRequest,
} from './wire/call-wire.ts';
export { decodeEventPage, type EventPage, type NumberedEvent } from './wire/event-history.ts';
