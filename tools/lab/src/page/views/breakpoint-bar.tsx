/** Lists the breakpoints, adds one from text, and runs to the previous or next hit. */
import type { JSX } from 'preact';
import { formatBreakpoint, parseBreakpoint } from '@cluster/lab/internal';
import { breakpointHitBy, breakpoints, runToBreakpoint, toggleBreakpoint } from '../breakpoints.ts';
import { dependOn } from '../depend-on.ts';
import { whyMissed } from '../run/missed-breakpoints.ts';
import { growth, notice, refuse, run, step } from '../state.ts';

function add(input: HTMLInputElement): void {
  try {
    const breakpoint = parseBreakpoint(input.value);
    if (!breakpoints.value.map(formatBreakpoint).includes(formatBreakpoint(breakpoint)))
      toggleBreakpoint(breakpoint);
    notice.value = null;
    input.value = '';
    input.blur();
  } catch (error) {
    refuse(error);
  }
}

/** The breakpoints that no step of the shown run hits, each with the nearest names. */
export function MissedBreakpoints(): JSX.Element | null {
  dependOn(growth);
  const { value: open } = run;
  const texts = open === null ? [] : breakpoints.value.flatMap((one) => whyMissed(open, one) ?? []);
  return texts.length === 0 ? null : (
    <p class="never-hit" role="status" tabIndex={0}>
      {texts.join(' ')}
    </p>
  );
}

export function BreakpointBar(): JSX.Element {
  const hit = breakpointHitBy(step.value);
  return (
    <div class="breakpoints" role="group" aria-label="Breakpoints">
      <button title="Run back to a breakpoint (<)" onClick={() => runToBreakpoint(-1)}>
        Previous hit
      </button>
      <button title="Run to a breakpoint (>)" onClick={() => runToBreakpoint(1)}>
        Next hit
      </button>
      <input
        id="breakpoint"
        aria-label="Add a breakpoint"
        placeholder="Breakpoint, e.g. node=n2 state=leader"
        title="Conditions: node, machine, state, transition=FROM->TO, event, guard. Or shift-click in the statechart."
        onKeyDown={(event) => {
          if (event.key === 'Enter') add(event.currentTarget);
        }}
      />
      {breakpoints.value.map((breakpoint) => (
        <button
          key={formatBreakpoint(breakpoint)}
          class={breakpoint === hit ? 'hit' : ''}
          title="Remove this breakpoint"
          onClick={() => toggleBreakpoint(breakpoint)}
        >
          <i class="dot" />
          {formatBreakpoint(breakpoint)} ×
        </button>
      ))}
    </div>
  );
}
