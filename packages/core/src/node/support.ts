/** @packageDocumentation What the other @cluster packages and the tools use on Node. It is not public API, and may change in any release. */
export { withoutAsyncContext } from './async-context.ts';
export { makeSystemClock } from './clock.ts';
export { type Destination, destinationOf, type DestinationOptions } from './destination.ts';
export { checkUnlocked, type FolderLock, type FolderLockOptions, lockFolder } from './folder-lock.ts';
export { HttpConnections } from './http-connections.ts';
export { listenOptions } from './listen-options.ts';
export { makeFolder, renameDurably } from './make-folder.ts';
export { markShared } from './mark-shared.ts';
export { describeOpenFilesLimit, keepOpenFilesLimitReadable, openFilesLimit } from './open-files-limit.ts';
export { createRecording, recordingChannel, withRecording } from './recording.ts';
export { requestTarget } from './request-target.ts';
export { type SocketDirectory, socketDirectory } from './socket-directory.ts';
export { fromDiskFailure } from './system-error.ts';
export { decodeText, readJsonFile, readTextFile } from './text-file.ts';
export { gzipTrace, gzipTraceSync, redactGzippedTrace } from './trace-gzip.ts';
