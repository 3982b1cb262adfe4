/** @packageDocumentation The ports on Node: clocks, entropy, UDP, TCP, files and loggers. */
export { type FieldsFirstLogger, pinoLogger } from './any-logger.ts';
export { makeSystemClock, systemClock, type SystemClockOptions, systemWallClock } from './node/clock.ts';
export { udpDatagrams } from './node/datagrams.ts';
export { fileDisk } from './node/disk.ts';
export { checkUnlocked, type FolderLock, type FolderLockOptions, lockFolder } from './node/folder-lock.ts';
/** @internal */
export { HttpConnections } from './node/http-connections.ts';
/** @internal */
export { listenOptions } from './node/listen-options.ts';
export { makeFolder, renameDurably } from './node/make-folder.ts';
export { jsonLogger, lineLogger, type LineLoggerOptions } from './node/logger.ts';
export { markShared } from './node/mark-shared.ts';
/** @internal */
export {
  describeOpenFilesLimit,
  keepOpenFilesLimitReadable,
  openFilesLimit,
} from './node/open-files-limit.ts';
export { systemRandom } from './node/random.ts';
export { createRecording, recordingChannel, type RecordingSource, withRecording } from './node/recording.ts';
/** @internal */
export { requestTarget } from './node/request-target.ts';
export { resolveAddress } from './node/resolve.ts';
/** @internal */
export { withoutAsyncContext } from './node/async-context.ts';
/** @internal */
export { type SocketDirectory, socketDirectory } from './node/socket-directory.ts';
export { startTrace, type StartTraceOptions } from './node/start-trace.ts';
export { tcpStreams } from './node/streams.ts';
export { fromDiskFailure, fromNetworkFailure } from './node/system-error.ts';
/** @internal */
export { gzipTrace, gzipTraceSync, redactGzippedTrace } from './node/trace-gzip.ts';
export { decodeText, readJsonFile, readTextFile } from './node/text-file.ts';
