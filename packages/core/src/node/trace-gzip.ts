/** Compresses a trace, which the lab opens as it is. */
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { createGzip, gzipSync } from 'node:zlib';
import { encodeTraceRecord, type TraceRecord } from '../trace.ts';
import { slicesOf } from './trace-dump.ts';

/** Encodes in short slices and compresses in the thread pool, so that the node misses no heartbeat. */
export const gzipTrace = (records: Iterable<TraceRecord>): Promise<Uint8Array> =>
  pipeline(slicesOf(records), createGzip(), (chunks: AsyncIterable<Uint8Array>) => buffer(chunks));

/** Blocks the event loop: for a process that is about to exit. */
export const gzipTraceSync = (records: Iterable<TraceRecord>): Uint8Array =>
  gzipSync(Buffer.concat(Array.from(records, (record) => Buffer.from(encodeTraceRecord(record)))));
