/** @packageDocumentation Stateful sessions with one owner at a time and a backup replica. Portable: all I/O goes through ports. */
export type { OutgoingCall } from './calls/caller.ts';
export { EventStreams, type ListenOptions, type SessionEvent } from './calls/event-stream.ts';
export { SessionCalls } from './calls/session-calls.ts';
export { type SessionChannel, SessionEngine, type SessionEngineOptions } from './engine.ts';
export type { SessionsErrorCode } from './errors.ts';
export type { OpenSession, SessionCall, SessionHandler } from './handler.ts';
export { localSessions } from './local-sessions.ts';
export { type Sessions, SessionService, type SessionServiceOptions } from './service.ts';
export type { SessionInfo, SessionManager } from './session-info.ts';
