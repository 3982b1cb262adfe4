import { closeSync, fstatSync, openSync, readFileSync, readSync } from 'node:fs';
import { ClusterError, type TraceRecord } from '@cluster/core';
import { encodeTraceRecord } from '@cluster/core/support';
import { isGzip } from '../../gunzip.ts';
import { mergeTraces } from '../../merge.ts';
import { encodingOf, TraceReader } from '../../trace-reader.ts';
import { nodeInflate, openTraces } from '../open-traces.ts';
import { isModule } from '../write-page.ts';
import { TraceCursor } from './trace-cursor.ts';
import { type Bytes, memoryBytes } from './trace-lines.ts';

/** Opens a trace of any size. @throws ClusterError `TRACE_UNREADABLE` in one line, and what node:fs throws. */
export async function readTrace(path: string): Promise<TraceCursor> {
  if (isModule(path))
    throw unreadable(path, 'it is a source file; run it with `cluster-lab` or `cluster-sim`');
  const reader = new TraceReader(path, nodeInflate, unreadable);
  const bytes = await bytesOf(path, reader);
  try {
    return new TraceCursor(bytes, reader);
  } catch (error) {
    bytes.close();
    throw error;
  }
}

/**
 * Opens traces as the page does: those of real nodes are merged into one, and any others stay separate.
 * @returns the traces, and a notice for each file that is incomplete or was left out.
 * @throws ClusterError `TRACE_UNREADABLE` if no file can be opened.
 */
export async function readTraces(paths: readonly string[]): Promise<{
  readonly traces: readonly { readonly name: string; readonly cursor: TraceCursor }[];
  readonly notices: readonly string[];
}> {
  const open = async (name: string) => ({ name, cursor: await readTrace(name) });
  const { traces, refusals } = await openTraces(paths, open, unreadable);
  const cursors = traces.map(({ cursor }) => cursor);
  const notices = [...refusals, ...cursors.flatMap(({ notice }) => notice ?? [])];
  if (cursors.length === 1) return { traces, notices };
  let merged: readonly TraceRecord[];
  try {
    merged = mergeTraces(
      cursors.map((cursor) => ({ header: cursor.header, records: [...cursor.records()] })),
    );
  } catch (error) {
    if (ClusterError.is(error) && error.code === 'TRACE_NOT_LIVE') return { traces, notices };
    throw error;
  }
  for (const cursor of cursors) cursor.close();
  // Line by line, because the whole may exceed the maximum string length.
  const bytes = memoryBytes(Buffer.concat(merged.map((record) => Buffer.from(encodeTraceRecord(record)))));
  const name = paths.join(' ');
  return { traces: [{ name, cursor: new TraceCursor(bytes, new TraceReader(name)) }], notices };
}

/** Opens a trace from its text. */
export const traceOf = (text: string): TraceCursor =>
  new TraceCursor(memoryBytes(new TextEncoder().encode(text)), new TraceReader('the trace'));

/** A pipe, a compressed file and UTF-16 cannot be read by offset, so their text is kept in memory. */
async function bytesOf(path: string, reader: TraceReader): Promise<Bytes> {
  const file = openSync(path, 'r');
  const stats = fstatSync(file);
  const bytes: Bytes = {
    size: stats.size,
    read: (into, offset) => readSync(file, into, 0, into.length, offset),
    close: () => closeSync(file),
  };
  if (stats.isFile()) {
    const start = new Uint8Array(2);
    bytes.read(start, 0);
    if (encodingOf(start) === 'utf-8' && !(await isGzip(new Blob([start])))) return bytes;
  }
  try {
    const texts = reader.textOf(new Blob([readFileSync(file)]));
    return memoryBytes(Buffer.concat(await Array.fromAsync(texts, (text) => Buffer.from(text))));
  } finally {
    bytes.close();
  }
}

const unreadable = (path: string, why: string): ClusterError =>
  new ClusterError({
    code: 'TRACE_UNREADABLE',
    fault: 'caller',
    message: `The trace ${path} cannot be read: ${why}.`,
    advice: 'Pass .cltrace files, or the directory that `cluster trace` has written.',
  });
