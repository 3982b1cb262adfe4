/** The name of a trace file says when, why and by which process it was written. Names sort by time. */

/** `repeat` is a failure in a crash loop, after the first. A `live` trace exists only in memory. */
export type TraceKind = 'failure' | 'repeat' | 'signal' | 'live';

export interface TraceName {
  readonly file: string;
  readonly atMs: number;
  readonly kind: TraceKind;
  /** Random for each manager. Traces with the same ID overlap. */
  readonly bootId: string;
}

const pattern =
  /^(\d{4}-\d\d-\d\dT\d\d)-(\d\d)-(\d\d\.\d{3}Z)-(failure|repeat|signal|live)-([\da-f]+)\.cltrace\.gz$/;

/** Windows allows no colon in a file name. */
export const traceFileName = (atMs: number, kind: TraceKind, bootId: string): string =>
  `${new Date(atMs).toISOString().replaceAll(':', '-')}-${kind}-${bootId}.cltrace.gz`;

/** The traces among these files, oldest first. */
export const parseTraceNames = (files: readonly string[]): readonly TraceName[] =>
  files.toSorted().flatMap((file) => {
    const [, hour, minute, second, kind, bootId] = pattern.exec(file) ?? [];
    const atMs = Date.parse(`${hour}:${minute}:${second}`);
    return bootId === undefined || Number.isNaN(atMs) ? [] : { file, atMs, kind: kind as TraceKind, bootId };
  });
