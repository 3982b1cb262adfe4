import type { TraceStep } from '@cluster/core';
import type { Breakpoint } from '../../breakpoint.ts';
import { BreakpointSearch } from '../../breakpoint-search.ts';
import type { TraceCursor } from './trace-cursor.ts';

/** A notice for each breakpoint that no step of these traces hits. */
export function neverHit(breakpoints: readonly Breakpoint[], cursors: readonly TraceCursor[]): string[] {
  return breakpoints.flatMap((breakpoint) => {
    const search = new BreakpointSearch(breakpoint);
    for (const cursor of cursors)
      for (let at = 0; at < cursor.length && !search.isHit; at++) search.add(cursor.step(at) as TraceStep);
    return search.isHit ? [] : [search.explain()];
  });
}
