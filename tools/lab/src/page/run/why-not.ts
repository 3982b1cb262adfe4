/** Why a machine has not taken a transition: what was missing the last time, down to the guard and the values that it saw. */
import type { MachineDefinition, StateDefinition } from '@cluster/core/internal';
import type { MachineStep } from '@cluster/core/support';
import type { ChartTransition } from '@cluster/diagrams/chart';
import type { Breakpoint } from '@cluster/lab/internal';
import { type MachineNow, machineKey } from './moments.ts';
import type { OpenRun } from './open-run.ts';

export interface Answer {
  readonly says: string;
  /** The step that it is about; -1: none. */
  readonly index: number;
  /** What the guard was evaluated with: the event and the context before it. */
  readonly saw: Readonly<Record<string, unknown>>;
}

/**
 * The paths of the active states: for `leader.steady`, the machine itself, `leader` and `leader.steady`.
 * @param definition tells to which parent a nested parallel region belongs, as `bell` in `open.light.on | bell.off`.
 */
export function activePaths(state: string | undefined, definition?: MachineDefinition): ReadonlySet<string> {
  const active = new Set<string>();
  if (state === undefined || state === '') return active;
  active.add('');
  if (definition === undefined) {
    for (const keys of state.split(' | ').map((region) => region.split('.')))
      for (let length = 1; length <= keys.length; length++) active.add(keys.slice(0, length).join('.'));
    return active;
  }
  // The name lists the active states in pre-order. A key may itself contain a dot.
  let rest = state;
  const enter = ({ type, states }: StateDefinition, path: string): void => {
    const waiting = new Set(states.filter((child) => child.type !== 'history'));
    for (let count = type === 'parallel' ? waiting.size : 1; count > 0; count--) {
      const [child] = [...waiting]
        .filter(({ key }) => rest === key || rest.startsWith(`${key}.`) || rest.startsWith(`${key} | `))
        .toSorted((a, b) => b.key.length - a.key.length);
      if (child === undefined) return;
      waiting.delete(child);
      rest = rest.slice(child.key.length).replace(/^(\.| \| )/, '');
      active.add(path + child.key);
      enter(child, `${path}${child.key}.`);
    }
  };
  enter(definition.root, '');
  return active;
}

/** How the state name of a step spells a path: a parallel region need not be prefixed with its ancestors. */
export function nameInTrace(path: string, { root }: MachineDefinition): string {
  const keys = path.split('.');
  let [state, from]: [StateDefinition | undefined, number] = [root, 0];
  for (const [at, key] of keys.entries()) {
    if (state?.type === 'parallel') from = at;
    state = state?.states.find((child) => child.key === key);
  }
  return keys.slice(from).join('.');
}

/** @param source the source state of the transition. @param until the last step to consider. */
export function whyNot(
  run: OpenRun,
  until: number,
  node: string,
  machine: Pick<MachineNow, 'core' | 'machine' | 'instance' | 'state'>,
  transition: ChartTransition,
  source: string,
): Answer {
  const { steps } = run.log;
  const [event = '', guard = ''] = transition.label.replace(/^↻ /, '').split(/ \[|\]$/);
  const definition = run.log.definitionAt(node, machine.machine, until);
  const nothing = { index: -1, saw: {} };
  for (let index = until; index >= 0; index--) {
    const step = steps[index];
    if (step?.node !== node || step.core !== machine.core) continue;
    for (const one of step.machines.toReversed()) {
      if (one.machine !== machine.machine || one.instance !== machine.instance) continue;
      if (!isOf(one, event) || !activePaths(one.from, definition).has(source)) continue;
      if (one.taken.includes(transition.name)) return { ...nothing, index, says: 'Last taken' };
      const other = one.taken.length === 0 ? '' : `, and took another transition: ${one.taken.join(', ')}`;
      if (guard === '') return { ...nothing, index, says: `${event} was received${other}.` };
      const key = machineKey(machine.core, machine.machine, machine.instance);
      const before = run.moments.after(index - 1).nodes.get(node);
      const no = `[${guard}] was false${other === '' ? '' : ', or was not evaluated'}`;
      return {
        index,
        saw: { ...before?.machines.get(key)?.context, ...(one.event as object) },
        says: `${event} was received${other}. ${no}.`,
      };
    }
  }
  const now = activePaths(machine.state, definition).has(source)
    ? ''
    : ` The machine is now in ${machine.state}.`;
  const what = event.startsWith('after ')
    ? `${event.slice(6)} has not expired`
    : `no ${event || 'event'} has arrived`;
  return { ...nothing, says: `In ${source || 'any state'}, ${what} so far.${now}` };
}

/** The breakpoint for a transition of a statechart. */
export function breakpointOn(
  machine: string,
  { name, label }: ChartTransition,
  source: string,
  target: string,
): Breakpoint {
  const [, event] = /^(?:↻ )?(?:after )?(?!done|any other)(\w+)/.exec(label) ?? [];
  const [, guard] = /\[(.+)\]$/.exec(name) ?? [];
  const transition = `${source || '*'}->${target || '*'}`;
  return {
    machine,
    transition,
    ...(event === undefined ? {} : { event }),
    ...(guard === undefined ? {} : { guard }),
  };
}

/** Whether the machine got the event that the label of a transition names. */
function isOf({ event }: MachineStep, label: string): boolean {
  const { type = '' } = event as { readonly type?: string };
  if (label.startsWith('after '))
    return type.startsWith(`xstate.after.${label.slice(6).replace(/ ms$/, '')}.`);
  if (label === 'done') return type.startsWith('xstate.done.state.');
  return label === '' || label === 'any other event' || type === label;
}
