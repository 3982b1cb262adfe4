/** The guards and actions that a statechart names, and where their source is. */
import type { MachineDefinition } from '@cluster/core/internal';
import type { Chart, ChartTransition } from '@cluster/diagrams/chart';

/** A machine of the page's own version, with the layout that was computed when the page was built. */
export interface BuiltInChart {
  readonly definition: MachineDefinition;
  readonly chart: Chart;
}

/** Lines of a file, counted from 1 and inclusive. */
export interface SourceRange {
  readonly file: string;
  readonly from: number;
  readonly to: number;
}

export interface MachineSources {
  /** The text of each file that a range refers to. */
  readonly files: Readonly<Record<string, string>>;
  /** By machine ID, then by the name of a guard or action. */
  readonly machines: Readonly<Record<string, Readonly<Record<string, SourceRange>>>>;
}

/** The guards in a label such as `EVENT [a && !b]`. */
export const guardsOf = ({ label }: ChartTransition): readonly string[] =>
  /\[(.*)\]$/.exec(label)?.[1]?.match(/\w+/g) ?? [];

export function namesOf({ states, arrows }: Chart): Record<'guards' | 'actions', readonly string[]> {
  const transitions = [
    ...states.flatMap(({ inside }) => inside),
    ...arrows.flatMap((arrow) => arrow.transitions),
  ];
  const actions = [
    ...transitions.flatMap((transition) => transition.actions),
    ...states.flatMap(({ entry, exit }) => [...entry, ...exit]),
  ];
  const sorted = (names: readonly string[]): readonly string[] =>
    [...new Set(names)].filter((name) => /^\w+$/.test(name) && name !== 'assign').toSorted();
  return { guards: sorted(transitions.flatMap(guardsOf)), actions: sorted(actions) };
}
