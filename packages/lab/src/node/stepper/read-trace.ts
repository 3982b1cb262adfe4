import { readFileSync } from 'node:fs';
import { ClusterError, decodeTrace, describeError, encodeTrace } from '@cluster/core';
import { decodeText } from '@cluster/core/node';
import { mergeTraces } from '../../merge.ts';
import { TraceCursor } from './trace-cursor.ts';
import { type Bytes, fileBytes, memoryBytes } from './trace-lines.ts';

/** Opens a trace of any size. @throws ClusterError `TRACE_UNREADABLE` in one line. */
export function readTrace(path: string): TraceCursor {
  const cursor = new TraceCursor(open(path));
  if (cursor.length === 0) throw unreadable(path, 'it contains no steps');
  return cursor;
}

/** Opens one trace, or merges several. @throws ClusterError `TRACE_UNREADABLE`, `TRACE_NOT_LIVE` */
export function readTraces(paths: readonly string[]): TraceCursor {
  if (paths.length === 1) return readTrace(paths[0] as string);
  return traceOf(encodeTrace(mergeTraces(paths.map((path) => decodeTrace(readText(path))))));
}

/** Opens a trace from its text. */
export const traceOf = (text: string): TraceCursor =>
  new TraceCursor(memoryBytes(new TextEncoder().encode(text)));

function readText(path: string): string {
  try {
    return decodeText(readFileSync(path));
  } catch (error) {
    throw unreadable(path, describeError(error));
  }
}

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
