/** Puts the display names into the parts of a trace. The results are for reading only: they cannot be replayed or compared with records. */
import type { MachineStep, TraceStep } from '@cluster/core';
import { displayNames, renamedMachinesOf, shortId } from './display-names.ts';

type Fields = Readonly<Record<string, unknown>>;

const typeOf = (value: unknown): unknown => (value as Fields | null | undefined)?.['type'];

/** Translates one field, if it is a string. */
function withField<T>(value: T, key: string, translate: (text: string) => string): T {
  const text = (value as Fields | null | undefined)?.[key];
  return typeof text === 'string' ? { ...value, [key]: translate(text) } : value;
}

/** The name of a core's timer, with the display names of the delay and state that it belongs to. */
export function displayTimer(core: string, timer: string): string {
  const [, owner = '', delay = '', state = ''] = /^(.*)\/xstate\.after\.([^.]+)\.(.+)$/.exec(timer) ?? [];
  const machine = renamedMachinesOf(core).find((id) => `${state}.`.startsWith(`${id}.`));
  if (machine === undefined) return timer;
  const { shown, instance } = displayNames(machine);
  return `${instance(owner)}/xstate.after.${shown(delay)}.${shown(state)}`;
}

/** An entry of a core's trace view. One that holds a machine's state, such as `office: out`, gets that machine's display names. */
export function displayViewEntry(
  core: string,
  key: string,
  value: unknown,
): readonly [key: string, value: unknown] {
  const machines = renamedMachinesOf(core);
  const [word = ''] = key.split(/[ :]/);
  const isOnly = key === 'state' && machines.length === 1;
  const machine = machines.find((id) => isOnly || shortId(id) === word);
  if (machine === undefined) return [key, value];
  const { shown } = displayNames(machine);
  return [
    isOnly ? key : shortId(shown(machine)) + key.slice(word.length),
    typeof value === 'string' ? shown(value) : value,
  ];
}

export function displayMachineStep(core: string, step: MachineStep): MachineStep {
  const { shown, instance } = displayNames(step.machine, core);
  return {
    ...step,
    machine: shown(step.machine),
    instance: instance(step.instance),
    event: withField(step.event, 'type', shown),
    from: shown(step.from),
    to: shown(step.to),
    taken: step.taken.map(shown),
    // A timer action has an ID instead of a type.
    actions: step.actions.map((action) =>
      withField(action, typeOf(action) === undefined ? 'id' : 'type', shown),
    ),
  };
}

/** A copy of a step in which the states, events, guards, actions and delays of our machines have their display names. */
export function displayStep(step: TraceStep): TraceStep {
  const { core, machines, view } = step;
  if (renamedMachinesOf(core).length === 0) return step;
  /** Many inputs are a machine's event, and many effects are its action. */
  const translate = <T>(item: T, partsOf: (machine: MachineStep) => readonly unknown[]): T => {
    const owner = machines.find((one) => partsOf(one).some((part) => typeOf(part) === typeOf(item)));
    const typed =
      owner === undefined ? item : withField(item, 'type', displayNames(owner.machine, core).shown);
    return withField(typed, 'timer', (timer) => displayTimer(core, timer));
  };
  const entries = Object.entries(view ?? {}).map(([key, value]) => displayViewEntry(core, key, value));
  return {
    ...step,
    input: translate(step.input, ({ event }) => [event]),
    machines: machines.map((one) => displayMachineStep(core, one)),
    effects: step.effects.map((effect) => translate(effect, ({ actions }) => actions)),
    ...(view === undefined ? {} : { view: Object.fromEntries(entries) }),
  };
}
