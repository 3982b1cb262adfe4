/** Session limits. A call that exceeds one fails with `MANAGER_OVERLOADED` or `MANAGER_SESSION_FAILED`, and changes nothing. */
export interface SessionLimits {
  /** Maximum open sessions per node. Failover may exceed it. */
  readonly ownMax: number;
  /** Memory limit for sessions and backup replicas per node. Above it, the node opens no new sessions. */
  readonly bytesMax: number;
  /** Idle timeout of a session. */
  readonly idleMs: number;
  /** How long callers wait for an unresponsive backup replica before the owner continues without one. */
  readonly copySilenceMs: number;
}

/** Bytes of one state that `save` returns, and of one answer. */
export const sessionBytesMax = 64 * 1024;
/** Requests that may wait for one session. */
export const waitingMax = 128;
/** Calls that one process has in flight to one session. It queues further ones, so that several callers together stay below `waitingMax`. */
export const inFlightMax = 16;
/** Calls that one process queues, for all sessions together. */
export const queuedMax = 65_536;
/** Number of callers whose answers a session stores. */
export const callersMax = 64;
/** Number of answers that a session stores. An answer that its caller has not received keeps all later answers to that caller here, too. */
export const answersMax = 256;
/**
 * Bytes of a session's state and answers from which on it accepts no further request. One message carries all of them to the copy, and the
 * transport allows 16 MiB for a message. So there is room for the answers to requests that are waiting already.
 */
export const memoryBytesMax = 4 * 1024 * 1024;
/** How long answers are stored for repeated requests. */
export const answerSeconds = 60;
/** How long a request is repeated at most. This is well below the time for which its answer is stored. */
export const repeatMsMax = 30_000;
/** Bytes of one request. */
export const requestBytesMax = 1024 * 1024;
/** Events that a session keeps for its listeners. Older ones are dropped. */
export const eventsMax = 128;
/** Bytes of one event. */
export const eventLengthMax = 16 * 1024;
/** Bytes of the events that a session keeps. Each request sends them to the copy together with the state. */
export const eventBytesMax = 64 * 1024;
/** The reserved caller ID under which events are stored in the deduplication cache. */
export const eventsCaller = Number.MAX_SAFE_INTEGER;
/** How many requests for events may wait at one node. Further listeners poll. */
export const listenersMax = 262_144;
/** Timeout of a request for events that has a message of its own. */
export const eventPollMs = 10_000;
/** Timeout of a request for events on an event channel, which detects failures by itself. */
export const eventWaitMs = 300_000;
/** How many called sessions a process remembers. */
export const calledSessionsMax = 1_000_000;
