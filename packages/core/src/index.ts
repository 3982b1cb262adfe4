/** @packageDocumentation What all packages share: ports, the stepper, the driver, the trace, errors, configuration, metrics. */
export { abortable, onAbort, withFirstAbort } from './abort.ts';
export {
  argumentCheck,
  argumentError,
  type CallOptions,
  callOptions,
  callOptionSchemas,
} from './arguments.ts';
export {
  CallChecks,
  type CallRuleTables,
  type OptionRules,
  rules,
  type ValueRule,
  waitRules,
} from './call-rules.ts';
export { fromBase64, toBase64 } from './base64.ts';
export {
  type Clients,
  clientRulesSchema,
  clientsSchema,
  type ClientWish,
  missingRight,
  refusalFor,
  rightErrors,
  usualDatabase,
} from './client-rights.ts';
export type { CheckpointOf } from './checkpoint.ts';
export { ClockWatch } from './clock-watch.ts';
export { type ConfigEntry, type ConfigMeta, describeConfig, parseConfig } from './config.ts';
export type { ProtocolCore, Sink, TimerEffect, TimerInput, Typed } from './core.ts';
export { complete, isPromise } from './complete.ts';
export { type BrokenConstraint, brokenConstraint } from './broken-constraint.ts';
export { BlockCopier } from './block-copier.ts';
export { CallbackList } from './callback-list.ts';
export { Deadline, notBegun } from './deadline.ts';
export { Driver, type DriverOptions } from './driver.ts';
export {
  assert,
  ClusterError,
  type ClusterErrorClass,
  type ClusterErrorOptions,
  describeError,
  type Fault,
  type Retry,
  unreachable,
  withReason,
} from './errors.ts';
export { type CoreErrorCode, coreErrors } from './error-codes.ts';
export type { ClusterErrorCode } from './generated/error-codes.ts';
export { failureOf, failureSchema } from './failure-wire.ts';
export { type Coalescing, EventHub, type EventHubOptions, type EventsOverflow } from './events.ts';
export { type Due, DueTimes } from './due-times.ts';
export { NumberedTable } from './numbered-table.ts';
export { FairQueue } from './fair-queue.ts';
export { Fifo } from './fifo.ts';
export { type InstanceCheckpoint, MachineInstance, type Perform } from './machine.ts';
export { MachineCore, type MachineEffect } from './machine-core.ts';
export { MachineTable, type PerformFor, type StateColumn, type TableCheckpoint } from './machine-table.ts';
export type { PendingTimer } from './machine-timers.ts';
export { checkInput } from './input-problems.ts';
export { decodeJson, encodeJson } from './json-wire.ts';
export { memoryDisk, normalizePath } from './memory-disk.ts';
export { histogramBounds, MetricsRegistry, seriesMax } from './metrics.ts';
export { decodeMsgpack } from './msgpack-decode.ts';
export { scanMsgpack } from './msgpack-scan.ts';
export { packPlain, parsePlain, plainDifference, plainEqual, stringifyPlain, unpackPlain } from './plain.ts';
export {
  diskError,
  type DiskErrorCode,
  formatAddress,
  networkError,
  type NetworkErrorCode,
} from './port-errors.ts';
export {
  type Address,
  type Clock,
  type Counter,
  type DatagramHandlers,
  type DatagramPort,
  type DatagramSocket,
  type Disk,
  type DiskFile,
  type Done,
  type Duplex,
  type DuplexHandlers,
  type DuplexListener,
  type DuplexPort,
  type Gauge,
  type Histogram,
  type Logger,
  type LogLevel,
  type MarkShared,
  type MetricOptions,
  type Metrics,
  type Outcome,
  type Random,
  silentLogger,
  type TimerHandle,
  type WallClock,
} from './ports.ts';
export { printable, printableText } from './printable.ts';
export { Prng, type PrngState } from './prng.ts';
export { ListRecorder, RingRecorder } from './recorder.ts';
export { replay, type ReplayDivergence, type ReplayResult } from './replay.ts';
export {
  type ActionOf,
  effect,
  inState,
  type MachineObserver,
  type MachineStep,
  type SnapshotData,
  stateName,
  type Step,
  type StepAction,
  Stepper,
} from './stepper.ts';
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
export { type StartSignal, startWithSignal } from './start-signal.ts';
export { askUser, callUser } from './user-callback.ts';
export { StallMeter } from './stall-meter.ts';
export { Shares } from './shares.ts';
export { StatementTimes } from './statement-times.ts';
export { runTask, type Task, toPromise, wait } from './task.ts';
export { type RateLimit, TokenBuckets } from './token-buckets.ts';
export {
  decodeTrace,
  decodeTraceHeader,
  decodeTraceRecord,
  decodeTraceStart,
  encodeTrace,
  encodeTraceRecord,
  type MessageFate,
  networkCore,
  nodeCore,
  type CoreState,
  type PackedStep,
  type PackStep,
  type TraceBreak,
  type TraceCheckpoint,
  type TraceEvent,
  type TraceFate,
  traceFormat,
  traceHeader,
  type TraceHeader,
  type TraceMessage,
  type TraceRecord,
  type TraceSink,
  type TraceStep,
  type TraceTimer,
  traceVersion,
  type TraceView,
} from './trace.ts';
export { Tracer, type TracerOptions, type WatchedCore } from './tracer.ts';
export {
  type DumpTraceOptions,
  noRecording,
  type Recording,
  type TraceOptions,
} from './tracing/recording.ts';
export { emptyView, OwnValues } from './view-difference.ts';
export { closestName } from './suggestion.ts';
export { Workers, type WorkersOptions } from './workers.ts';
export { guardedLogger, rateLimitedLogger } from './loggers.ts';
