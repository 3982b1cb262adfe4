import { ClusterError, type TraceRecord } from '@cluster/core';
import { describeError, encodeTraceRecord } from '@cluster/core/support';
import { mergeTraces } from '../../merge.ts';
import { isModule } from '../write-page.ts';
import { TraceCursor } from './trace-cursor.ts';
import { type Bytes, fileBytes, memoryBytes } from './trace-lines.ts';

/** Opens a trace of any size. @throws ClusterError `TRACE_UNREADABLE` in one line. */
export function readTrace(path: string): TraceCursor {
  if (isModule(path))
    throw unreadable(path, 'it is a source file; run it with `cluster-lab` or `cluster-sim`');
  const cursor = new TraceCursor(open(path));
  if (cursor.length === 0) throw unreadable(path, 'it contains no steps');
  return cursor;
}

/**
 * Opens traces as the page does: those of real nodes are merged into one, and any others stay separate.
 * @throws ClusterError `TRACE_UNREADABLE`
 */
export function readTraces(paths: readonly string[]): readonly TraceCursor[] {
  const cursors = paths.map(readTrace);
  if (cursors.length === 1) return cursors;
  let merged: readonly TraceRecord[];
  try {
    merged = mergeTraces(
      cursors.map((cursor) => ({ header: cursor.header, records: [...cursor.records()] })),
    );
  } catch (error) {
    if (ClusterError.is(error) && error.code === 'TRACE_NOT_LIVE') return cursors;
    throw error;
  }
  for (const cursor of cursors) cursor.close();
  // Line by line, because the whole may exceed the maximum string length.
  const bytes = memoryBytes(Buffer.concat(merged.map((record) => Buffer.from(encodeTraceRecord(record)))));
  return [new TraceCursor({ ...bytes, isTruncated: cursors.some(({ isTruncated }) => isTruncated) })];
}

/** Opens a trace from its text. */
export const traceOf = (text: string): TraceCursor =>
  new TraceCursor(memoryBytes(new TextEncoder().encode(text)));

function open(path: string): Bytes {
  try {
    return fileBytes(path);
  } catch (error) {
    throw unreadable(path, describeError(error));
  }
}

const unreadable = (path: string, why: string): ClusterError =>
  new ClusterError({
    code: 'TRACE_UNREADABLE',
    fault: 'caller',
    message: `The trace ${path} cannot be read: ${why}.`,
    advice: 'Pass a .cltrace file, as written by dumpTrace() or by a failing simulation.',
  });
