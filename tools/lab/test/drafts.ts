/** Traces of real nodes, written step by step. */
import type { TraceStep } from '@cluster/core';
import { traceHeader } from '@cluster/core/internal';
import { mergeLogs } from '../src/page/run/merge-logs.ts';
import { RunLog } from '../src/page/run/run-log.ts';

export type Fields = Readonly<Record<string, unknown>> & { readonly type: string };
export type Parts = Partial<Pick<TraceStep, 'machines' | 'view' | 'repeats'>> & {
  readonly effects?: readonly Fields[];
};
export type Draft = readonly [ms: number, node: string, core: string, input: Fields, parts?: Parts];

export const originMs = Date.UTC(2027, 0, 2, 3, 4, 5);

/** Merges one trace for each node. */
export function logOf(...drafts: readonly Draft[]): RunLog {
  const logs = [...new Set(drafts.map(([, node]) => node))].map((name) => {
    const log = new RunLog(traceHeader());
    const own = drafts.filter(([, node]) => node === name).toSorted(([a], [b]) => a - b);
    log.append(
      own.map(([t, node, core, input, parts], at) => {
        const place = { seq: at + 1, t, at: originMs + t, node, core, cause: null };
        return { kind: 'step', ...place, input, machines: [], effects: [], ...parts };
      }),
    );
    return log;
  });
  return mergeLogs(logs) ?? (logs[0] as RunLog);
}

export const stall = (ms: number, node: string, forMs: number): Draft[] => [
  [ms, node, 'world', { type: 'PAUSED', ms: forMs }],
  [ms + forMs, node, 'world', { type: 'RESUMED', ms: forMs }],
];
