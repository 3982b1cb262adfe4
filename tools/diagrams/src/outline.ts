/** The outline of a machine, without a layout: its states as a tree, and the arrows between them. Runs in a browser. */
import type { MachineDefinition, StateDefinition } from '@cluster/core/internal';
import { definitionOf } from '@cluster/core/support';
import type { AnyStateMachine } from 'xstate';
import type { ChartState, ChartTransition } from './chart.ts';

export interface OutlineState extends Pick<ChartState, 'isRegion' | 'history'> {
  readonly path: string;
  readonly title: string;
  readonly description: string;
  readonly entry: readonly string[];
  readonly exit: readonly string[];
  readonly isInitial: boolean;
  readonly isFinal: boolean;
  readonly inside: readonly ChartTransition[];
  readonly children: readonly OutlineState[];
}

export interface OutlineArrow {
  readonly from: string;
  readonly to: string;
  readonly transitions: ChartTransition[];
}

export interface Outline {
  readonly root: OutlineState;
  readonly arrows: readonly OutlineArrow[];
  /** States by their distance from the initial one: an arrow to a lower number leads back. */
  readonly ranks: ReadonlyMap<string, number>;
}

const pathIn = (parent: string, key: string): string => (parent === '' ? key : `${parent}.${key}`);

export const outlineOf = (machine: AnyStateMachine): Outline => outlineOfDefinition(definitionOf(machine));

export function outlineOfDefinition({ id, root }: MachineDefinition): Outline {
  const arrows = new Map<string, OutlineArrow>();
  const outlined = {
    ...stateOf(root, '', undefined, { arrows, start: root.initial ?? root.states[0]?.key ?? '' }),
    title: id,
  };
  return { root: outlined, arrows: [...arrows.values()], ranks: ranksOf(root, [...arrows.values()]) };
}

function stateOf(
  state: StateDefinition,
  path: string,
  parent: StateDefinition | undefined,
  machine: { readonly arrows: Map<string, OutlineArrow>; readonly start: string },
): OutlineState {
  const { arrows, start } = machine;
  const inside: ChartTransition[] = [];
  // A placeholder, from which the arrows begin that apply to any state inside a composite one.
  const anyState = pathIn(path, '*');
  let hasAny = false;
  for (const { name, event, guard, actions, ...transition } of state.transitions) {
    // The machine itself has no box. A transition from a state to it leads to its initial state.
    const targets = transition.targets.map((target) => (target === '' && path !== '' ? start : target));
    const label = `${event}${guard === undefined ? '' : ` [${guard}]`}`.trim();
    if (targets.length === 0) inside.push({ name, label, actions });
    // An arrow from a state to itself would cross its own label. So such a transition is listed inside the state.
    else if (targets.length === 1 && targets[0] === path) inside.push({ name, label: `↻ ${label}`, actions });
    else {
      for (const to of targets) {
        const isWithin = state.states.length > 0 && to.startsWith(pathIn(path, ''));
        hasAny ||= isWithin;
        const from = isWithin ? anyState : path;
        const arrow = arrows.get(`${from}\n${to}`) ?? { from, to, transitions: [] };
        arrows.set(`${from}\n${to}`, arrow);
        arrow.transitions.push({ name, label, actions });
      }
    }
  }
  const children = state.states.map((child) => stateOf(child, pathIn(path, child.key), state, machine));
  if (hasAny) children.push(placeholder(anyState));
  const { key, description, entry, exit, type } = state;
  return {
    path,
    title: key,
    description,
    entry,
    exit,
    isInitial: parent?.initial === key,
    isFinal: type === 'final',
    ...(type === 'history' && { history: state.history === 'deep' ? 'H*' : 'H' }),
    ...(type !== 'history' && parent?.type === 'parallel' && { isRegion: true }),
    inside,
    children,
  };
}

const placeholder = (path: string): OutlineState => ({
  path,
  title: 'any state',
  description: 'Whichever of the states here is active.',
  entry: [],
  exit: [],
  isInitial: false,
  isFinal: false,
  inside: [],
  children: [],
});

function ranksOf(root: StateDefinition, arrows: readonly OutlineArrow[]): Map<string, number> {
  const ranks = new Map<string, number>();
  const visit = (path: string): void => void ranks.set(path, ranks.get(path) ?? ranks.size);
  const descend = (state: StateDefinition, path: string, isInitialOnly: boolean): void => {
    visit(path);
    for (const child of state.states)
      if (!isInitialOnly || state.type === 'parallel' || state.initial === child.key)
        descend(child, pathIn(path, child.key), isInitialOnly);
  };
  descend(root, '', true);
  // Breadth first: the iterator also visits what is added meanwhile.
  for (const path of ranks.keys()) for (const { from, to } of arrows) if (from === path) visit(to);
  descend(root, '', false);
  return ranks;
}
