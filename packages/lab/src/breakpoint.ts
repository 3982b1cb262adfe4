/** Breakpoints on recorded steps. The browser page and the terminal stepper share this syntax. */
import { ClusterError, type TraceStep } from '@cluster/core';
import type { MachineStep } from '@cluster/core/support';

/** Matches the steps that meet all of its conditions. */
export interface Breakpoint {
  /** Default: any node. */
  readonly node?: string;
  /** A machine ID (`raft.role`), an instance (`n2`) or both (`swim.member/n2`). Default: any machine. */
  readonly machine?: string;
  /** The machine enters this state: `leader`, `leader.steady` or `steady`. */
  readonly state?: string;
  /** The machine takes a transition: `candidate->leader`. `*` stands for any state. */
  readonly transition?: string;
  /** The machine receives this event. Without other machine conditions, a core input or message type also matches. */
  readonly event?: string;
  /** The transition that is taken has this guard. */
  readonly guard?: string;
}

const keys = ['node', 'machine', 'state', 'transition', 'event', 'guard'] as const;

const invalid = (text: string, problem: string): ClusterError =>
  new ClusterError({
    code: 'LAB_BREAKPOINT_INVALID',
    fault: 'caller',
    message: `The breakpoint "${text}" is not valid: ${problem}.`,
    advice: `Write conditions such as "state=leader", "node=n2 transition=follower->candidate" or "event=ELECTION_DUE".`,
  });

/**
 * Parses conditions that are separated by spaces or commas, such as `node=n2 state=leader`. A bare word is a state.
 * @throws ClusterError `LAB_BREAKPOINT_INVALID`
 */
export function parseBreakpoint(text: string): Breakpoint {
  const breakpoint: Partial<Record<keyof Breakpoint, string>> = {};
  const conditions = text.replaceAll(/\s*(?:->|→)\s*/g, '->').match(/[^\s,]+/g);
  if (conditions === null) throw invalid(text, 'it is empty');
  for (const condition of conditions) {
    const [, name = condition.includes('->') ? 'transition' : 'state', value = condition] =
      /^([^=]*)=(.*)$/.exec(condition) ?? [];
    const key = keys.find((known) => known === name);
    if (key === undefined) throw invalid(text, `"${name}" is not one of ${keys.join(', ')}`);
    if (key in breakpoint) throw invalid(text, `${key} is given twice`);
    if (value === '') throw invalid(text, `${key} has no value`);
    if (key === 'transition' && !/^[^>]+->[^>]+$/.test(value))
      throw invalid(text, 'a transition is written FROM->TO');
    breakpoint[key] = value;
  }
  return breakpoint;
}

/** The text from which {@link parseBreakpoint} reads the same breakpoint. */
export const formatBreakpoint = (breakpoint: Breakpoint): string =>
  keys.flatMap((key) => (breakpoint[key] === undefined ? [] : [`${key}=${breakpoint[key]}`])).join(' ');

/** Whether a step hits a breakpoint. */
export function hitsBreakpoint(breakpoint: Breakpoint, step: TraceStep): boolean {
  const { node, machine, state, transition, event, guard } = breakpoint;
  if (node !== undefined && step.node !== node) return false;
  if ([machine, state, transition, guard].every((condition) => condition === undefined)) {
    const { message } = step.input as { readonly message?: unknown };
    if (event === undefined || isEvent(step.input, event) || isEvent(message, event)) return true;
  }
  return step.machines.some(
    (one) =>
      (machine === undefined || isMachine(one, machine)) &&
      (state === undefined || enters(one, state)) &&
      (transition === undefined || takes(one, transition)) &&
      (event === undefined || isEvent(one.event, event)) &&
      (guard === undefined || one.taken.some((name) => name.endsWith(`[${guard}]`))),
  );
}

/** Whether a machine step belongs to a machine ID, an instance, or `ID/instance`. */
export const isMachine = ({ machine, instance }: MachineStep, name: string): boolean =>
  name === machine || name === instance || name === `${machine}/${instance}`;

/** @param value a state value of the trace, such as `leader.steady | idle`. */
const isIn = (value: string, state: string): boolean =>
  value !== '' &&
  (state === '*' || value.split(' | ').some((region) => `.${region}.`.includes(`.${state}.`)));

const enters = ({ from, to }: MachineStep, state: string): boolean => isIn(to, state) && !isIn(from, state);

function takes({ from, to, taken }: MachineStep, transition: string): boolean {
  const [source = '', target = ''] = transition.split('->');
  if (taken.length === 0 || !isIn(from, source) || !isIn(to, target)) return false;
  if (source === target) return true;
  // Both states were active before and after, e.g. in parallel regions: something else moved.
  return from !== to && !(target !== '*' && source !== '*' && isIn(from, target) && isIn(to, source));
}

/** A delayed transition matches by the name of its delay. */
function isEvent(value: unknown, name: string): boolean {
  const { type } = (value ?? {}) as { readonly type?: unknown };
  return typeof type === 'string' && (type === name || type.startsWith(`xstate.after.${name}.`));
}
