/** The periods of which a dump has no steps. Once its buffer has wrapped, a node keeps only rare transitions of the time before it. */
import type { TraceStep } from '@cluster/core';

/** The input of a step that stands for missing ones. */
export interface Missed {
  readonly type: 'MISSED';
  readonly steps?: number;
  /** The wall-clock time of the last missing step. Absent in the stream of a live node. */
  readonly until?: number;
  /** The cores of the trace that lacks them, where a node has several traces. */
  readonly cores?: readonly string[];
}

/** Its times are those of the run. */
export interface Gap {
  readonly node: string;
  /** Of the `MISSED` step. */
  readonly index: number;
  readonly fromMs: number;
  readonly toMs: number;
}

export const missedBy = ({ core, input }: TraceStep): Missed | undefined =>
  core === 'world' && input.type === 'MISSED' ? (input as Missed) : undefined;

/** Whether a step only sums up what the missing steps of its core have changed. */
export const isSummary = ({ input, cause, effects, at }: TraceStep): boolean =>
  input.type === 'STATE' && cause === null && effects.length === 0 && at !== undefined;

/** A shorter gap, as between the kept steps of one election, is drawn but gets no row in the list of steps. */
const listedGapMsMin = 100;

export function isListed(step: TraceStep): boolean {
  const { until = Infinity } = missedBy(step) ?? {};
  return !isSummary(step) && until - (step.at ?? 0) >= listedGapMsMin;
}
