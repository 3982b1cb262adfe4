import type { TraceEvent, TraceStep } from '@cluster/core';
import { mergeTraces } from '@cluster/lab';
import { type Missed, missedBy } from './gaps.ts';
import { RunLog } from './run-log.ts';
import { Silences } from './silences.ts';

function recordsOf({ steps, begins, states }: RunLog): readonly TraceEvent[] {
  const cores = [...new Set(steps.map(({ core }) => core))].filter((core) => core !== 'world');
  const withCores = (step: TraceStep): TraceStep =>
    missedBy(step) === undefined ? step : { ...step, input: { ...step.input, cores } as Missed };
  return [...steps.map(withCores), ...[...begins.values()].flat(), ...states].toSorted(
    (a, b) => a.seq - b.seq,
  );
}

/**
 * Merges the logs of real nodes into one, which also shows where the data of each ends.
 * @returns null if they share no wall clock, or if a single log needs no change: then each is shown as it is.
 */
export function mergeLogs(logs: readonly RunLog[]): RunLog | null {
  const [first] = logs;
  if (first === undefined || !logs.every(({ isReal }) => isReal)) return null;
  const parts = logs.map((log) => ({ header: log.header, records: recordsOf(log) }));
  const records =
    parts.length === 1
      ? (parts[0]?.records ?? [])
      : mergeTraces(parts).filter((record) => record.kind !== 'header');
  const marked = new Silences().add(records, 'all');
  if (logs.length === 1 && marked === records) return null;
  const merged = new RunLog(first.header);
  merged.append(marked);
  return merged;
}
