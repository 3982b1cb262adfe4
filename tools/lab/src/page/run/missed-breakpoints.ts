/** Says which breakpoints no step of a run hits. */
import type { TraceStep } from '@cluster/core';
import { type Breakpoint, BreakpointSearch } from '@cluster/lab/internal';
import { isSummary } from './gaps.ts';
import type { OpenRun } from './open-run.ts';
import type { RunLog } from './run-log.ts';

interface Progress {
  /** The selected Raft group, for which it holds. */
  readonly group: string;
  readonly search: BreakpointSearch;
  steps: number;
  isHit: boolean;
  /** The first other Raft group with a hit. */
  otherGroup?: string | undefined;
}

/** A run that grows is searched only once. */
const known = new WeakMap<RunLog, WeakMap<Breakpoint, Progress>>();

/** @returns sentences; null if the breakpoint is hit, or may well be hit later in a run that still grows. */
export function whyMissed(run: OpenRun, breakpoint: Breakpoint): string | null {
  const { log } = run;
  const group = `${log.groups.selected} ${log.groups.areSeveral}`;
  const ofLog = known.get(log) ?? new WeakMap<Breakpoint, Progress>();
  const earlier = ofLog.get(breakpoint);
  const progress: Progress =
    earlier?.group === group
      ? earlier
      : { group, search: new BreakpointSearch(breakpoint), steps: 0, isHit: false };
  known.set(log, ofLog.set(breakpoint, progress));
  const { search } = progress;
  for (; progress.steps < log.length && !progress.isHit; progress.steps++) {
    const step = log.steps[progress.steps] as TraceStep;
    if (!search.add(step) || isSummary(step)) continue;
    if (log.groups.hides(step.core)) progress.otherGroup ??= log.groups.labelOf(step.core);
    else progress.isHit = true;
  }
  if (progress.isHit) return null;
  if (progress.otherGroup !== undefined)
    return search.explain(`is not hit in this Raft group, but in ${progress.otherGroup}`);
  if (run.isOver && run.connections.value === null) return search.explain();
  return search.hasUnknownName ? search.explain('is not hit so far') : null;
}
