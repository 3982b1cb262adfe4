/** @packageDocumentation Helpers for the other @cluster packages. This entry is not public API, and may change with each release. */
export { abortable, interruptible, onAbort, withFirstAbort } from './abort.ts';
export { assert, describeError, unreachable, withReason } from './errors.ts';
export type { Coalescing } from './events.ts';
export type { StateColumn } from './machine-table.ts';
export { normalizePath } from './memory-disk.ts';
export { type Defined, type Optional, withoutUndefined } from './optional.ts';
export { plainDifference, plainEqual } from './plain-equality.ts';
export { parsePlain, stringifyPlain } from './plain.ts';
export type { MarkShared } from './ports.ts';
export { printable, printableText } from './printable.ts';
export { snapshotsOf } from './snapshots-of.ts';
export { isLogger } from './any-logger.ts';
export { argumentCheck, argumentError, callOptions, callOptionSchemas } from './arguments.ts';
export { detached } from './async-context.ts';
export { backoffMs } from './backoff.ts';
export { fromBase64, toBase64 } from './base64.ts';
export { BlockCopier } from './block-copier.ts';
export { CachedResults } from './cached-results.ts';
export { callRestore } from './call-restore.ts';
export {
  CallChecks,
  type CallRuleTables,
  type OptionRules,
  rules,
  type ValueRule,
  waitRules,
} from './call-rules.ts';
export { CallbackList } from './callback-list.ts';
export { addCallerFrames, toCallPromise, withCallerFrames } from './caller-frames.ts';
export { CancellableClock } from './cancellable-clock.ts';
export type { CheckpointOf } from './checkpoint.ts';
export { chunkSource, type ChunkSource, readChunks, rechunk } from './chunk-source.ts';
export {
  clientsSchema,
  type ClientWish,
  missingRight,
  refusalFor,
  rightErrors,
  usualDatabase,
} from './client-rights.ts';
export { ClockWatch } from './clock-watch.ts';
export { isPromise } from './complete.ts';
export { loggerWithoutCredentials, metricsWithoutCredentials, withoutCredentials } from './credentials.ts';
export { Cursors, type PageSource, readPages } from './cursors.ts';
export { Deadline, notBegun, wakingClock } from './deadline.ts';
export { type DerivedDefaults, refuseSetting, valueAt } from './derived-defaults.ts';
export { diskSpaceOf, type FileSystemStats } from './disk-space.ts';
export { type Due, DueTimes } from './due-times.ts';
export { formatDuration } from './duration.ts';
export {
  type EngineContents,
  engineContentsKey,
  engineContentsOf,
  type EngineState,
} from './engine-contents.ts';
export { failureOf, failureSchema } from './failure-wire.ts';
export { FairQueue } from './fair-queue.ts';
export { Fifo } from './fifo.ts';
export { hashText } from './hash-text.ts';
export { checkInput } from './input-problems.ts';
export { decodeJson, encodeJson } from './json-wire.ts';
export { LazySignal } from './lazy-signal.ts';
export { guardedLogger, rateLimitedLogger } from './loggers.ts';
export { definitionOf } from './machine-definition.ts';
export { actionNames, eventName, guardName } from './machine-names.ts';
export { decodeMsgpack } from './msgpack-decode.ts';
export { NumberedTable } from './numbered-table.ts';
export { priorities, type Priority, PriorityQueue, type QueueLink, rankOf } from './priority-queue.ts';
export {
  describeRemoval,
  refuseRemoved,
  removedFrom,
  type RemovedName,
  removedNames,
} from './removed-names.ts';
export {
  aborted,
  asClusterError,
  type ErrorDetails,
  type ErrorKind,
  type ErrorMaker,
  errorMaker,
  sharedErrors,
  throwIfAborted,
} from './shared-errors.ts';
export { Shares } from './shares.ts';
export { signalFor } from './signal-for.ts';
export { StallMeter } from './stall-meter.ts';
export { splitTelemetry, toAddress } from './start-options.ts';
export { type StartSignal, startWithSignal } from './start-signal.ts';
export { StatementTimes } from './statement-times.ts';
export type { MachineStep } from './stepper.ts';
export type { StateDefinition } from './machine-definition.ts';
export { closestName } from './suggestion.ts';
export { runTask, type Task, toPromise, wait } from './task.ts';
export { Ticket, ticketOf, withTicket } from './ticket.ts';
export { TimerLag } from './timer-lag.ts';
export { type RateLimit, TokenBuckets } from './token-buckets.ts';
export {
  decodeTraceRecord,
  decodeTraceStart,
  encodeTraceRecord,
  type MessageFate,
  networkCore,
  type PackedStep,
  type TraceBreak,
  traceFormat,
  type TraceSubject,
  traceVersion,
  type TraceView,
} from './trace.ts';
export type { Completions } from './tracing/completions.ts';
export {
  type Failure,
  type FailureDetails,
  FailureLog,
  type FailureLogOptions,
  shareableReason,
} from './tracing/failure-log.ts';
export { type FailureRule, failureRulesOf, failures, findFailureRule } from './tracing/failure-rules.ts';
export { liveState } from './tracing/live-state.ts';
export { recordingLogger } from './tracing/logged-steps.ts';
export { isSharedTrace, nodeIdIn, noRecording, recordedPorts } from './tracing/recording.ts';
export { askUser, callUser } from './user-callback.ts';
export { emptyView, OwnValues } from './view-difference.ts';
export { type StateMachineOverrides, wrapStateMachine } from './wrap-state-machine.ts';
