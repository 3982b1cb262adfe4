/** @packageDocumentation The ports on Node: clocks, entropy, UDP, TCP, files and loggers. */
export { systemClock, systemWallClock } from './node/clock.ts';
export { udpDatagrams } from './node/datagrams.ts';
export { fileDisk } from './node/disk.ts';
export { jsonLogger, lineLogger, type LineLoggerOptions } from './node/logger.ts';
export { systemRandom } from './node/random.ts';
export { resolveAddress } from './node/resolve.ts';
export { startTrace, type StartTraceOptions } from './node/start-trace.ts';
export { tcpStreams } from './node/streams.ts';
