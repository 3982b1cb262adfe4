/** @packageDocumentation What all packages share: ports, the stepper, the driver, the trace, errors, configuration, metrics. */
export type { AnyLogger } from './any-logger.ts';
export type { CallOptions } from './arguments.ts';
export type { Clients } from './client-rights.ts';
export { complete } from './complete.ts';
export { type ConfigEntry, type ConfigMeta, describeConfig, parseConfig } from './config.ts';
export { type DerivedDefaults, refuseSetting } from './derived-defaults.ts';
export type { ProtocolCore, Sink, TimerEffect, TimerInput, Typed } from './core.ts';
export { type BrokenConstraint, brokenConstraint } from './broken-constraint.ts';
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
export { type Coalescing, EventHub, type EventHubOptions, type EventsOverflow } from './events.ts';
export { type InstanceCheckpoint, MachineInstance, type Perform } from './machine.ts';
export { MachineCore, type MachineEffect } from './machine-core.ts';
export type { MachineDefinition, StateDefinition, TransitionDefinition } from './machine-definition.ts';
export { MachineTable, type PerformFor, type StateColumn, type TableCheckpoint } from './machine-table.ts';
export type { PendingTimer } from './machine-timers.ts';
export { memoryDisk, normalizePath } from './memory-disk.ts';
export { histogramBounds, MetricsRegistry, seriesMax } from './metrics.ts';
export { plainDifference, plainEqual } from './plain-equality.ts';
export { packPlain, parsePlain, stringifyPlain, unpackPlain } from './plain.ts';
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
  type NextWrite,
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
export type {
  AppliedEntry,
  ApplyBatch,
  ByteSource,
  InstallMeta,
  SessionChange,
  SessionRecord,
  SnapshotPort,
  StateMachinePort,
} from './state-machine-port.ts';
export type { TelemetryOptions } from './start-options.ts';
export { runTask, type Task, toPromise, wait } from './task.ts';
export type { RateLimit } from './token-buckets.ts';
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
  type TraceSubject,
  type TraceTimer,
  traceVersion,
  type TraceView,
} from './trace.ts';
export { Tracer, type TracerOptions, type WatchedCore } from './tracer.ts';
export type { Completions } from './tracing/completions.ts';
export { type Notable, notableOf } from './tracing/notable.ts';
export {
  type DumpTraceOptions,
  noRecording,
  type Recording,
  type SharedTrace,
  type TraceOptions,
  type TraceSettings,
} from './tracing/recording.ts';
export { Workers, type WorkersOptions } from './workers.ts';
/** @internal */
