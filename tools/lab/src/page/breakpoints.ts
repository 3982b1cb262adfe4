/** The breakpoints of the page, and running to them. */
import { signal } from '@preact/signals';
import type { TraceStep } from '@cluster/core';
import { type Breakpoint, formatBreakpoint, hitsBreakpoint } from '@cluster/lab/internal';
import { options } from './embedded.ts';
import { isSummary } from './run/gaps.ts';
import { machineKey } from './run/moments.ts';
import { growth, index, isPlaying, notice, run, seek, selectedMachine, selectedNode } from './state.ts';

export const breakpoints = signal<readonly Breakpoint[]>(options.breakpoints ?? []);

/** How far a simulation continues in search of a hit: it may have no end. */
const simulatedAheadMs = 10_000;
const simulatedAtOnceMs = 250;

/** Adds a breakpoint, or removes it if it is set. */
export function toggleBreakpoint(breakpoint: Breakpoint): void {
  const others = breakpoints.value.filter((one) => formatBreakpoint(one) !== formatBreakpoint(breakpoint));
  breakpoints.value = others.length < breakpoints.value.length ? others : [...others, breakpoint];
}

/** Steps of a Raft group that is not selected hit no breakpoint. */
export function breakpointHitBy(step: TraceStep | undefined): Breakpoint | undefined {
  if (step === undefined || isSummary(step)) return undefined;
  const hit = breakpoints.value.find((breakpoint) => hitsBreakpoint(breakpoint, step));
  return hit && run.value?.log.groups.hides(step.core) === true ? undefined : hit;
}

/** Pauses at the nearest hit after `from` (exclusive) in the direction of `to` (inclusive). @returns whether there is one. */
export function stopAtBreakpoint(from: number, to: number): boolean {
  const { steps = [] } = run.value?.log ?? {};
  const direction = Math.sign(to - from);
  for (let at = from; at !== to;) {
    at += direction;
    const step = steps[at];
    const hit = breakpointHitBy(step);
    if (step === undefined || hit === undefined) continue;
    isPlaying.value = false;
    notice.value = null;
    // Shows the node and the machine that hit it.
    const machine = step.machines.find((one) => hitsBreakpoint(hit, { ...step, machines: [one] }));
    selectedNode.value = null;
    selectedMachine.value = machine ? machineKey(step.core, machine.machine, machine.instance) : null;
    seek(at);
    return true;
  }
  return false;
}

export function runToBreakpoint(direction: 1 | -1): void {
  const { value: open } = run;
  if (open === null) return;
  if (breakpoints.value.length === 0) return document.querySelector<HTMLElement>('#breakpoint')?.focus();
  const { log } = open;
  let searched = direction === 1 ? log.length - 1 : -1;
  if (stopAtBreakpoint(index.value, searched)) return;
  let untilMs = log.endMs;
  const limitMs = direction === 1 ? untilMs + simulatedAheadMs : 0;
  while (!open.isOver && untilMs < limitMs) {
    open.advance((untilMs += simulatedAtOnceMs));
    growth.value++;
    if (stopAtBreakpoint(searched, log.length - 1)) return;
    searched = log.length - 1;
  }
  const scope = direction === 1 && !open.isOver ? ` in the first ${Math.floor(untilMs / 1000)} s` : '';
  const group = log.groups.labelOf(log.groups.selected);
  notice.value = {
    text: `No ${direction === 1 ? 'later' : 'earlier'} step hits a breakpoint${scope}${group === undefined ? '' : ` (Raft group: ${group})`}.`,
    isBad: false,
  };
}
