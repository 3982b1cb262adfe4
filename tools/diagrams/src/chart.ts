/**
 * A statechart with its layout: states, transitions, their positions and their labels; and what every drawing of it
 * shares. Runs in a browser.
 */

/** A transition, with the name that it has in traces. */
export interface ChartTransition {
  readonly name: string;
  /** The text on the arrow: `EVENT [guard]`. */
  readonly label: string;
  /** The actions are shown only on hover: as a part of the label they would make most charts too wide. */
  readonly actions: readonly string[];
}

export interface ChartState {
  /** Its path in traces, e.g. `leader.steady`; empty for the whole machine. */
  readonly path: string;
  /** For the whole machine, its displayed ID. */
  readonly title: string;
  readonly description: string;
  readonly entry: readonly string[];
  readonly exit: readonly string[];
  readonly isComposite: boolean;
  /** Entered first when its parent is entered. */
  readonly isInitial: boolean;
  readonly isFinal: boolean;
  /** A region of a parallel state has a dashed border. */
  readonly isRegion?: true;
  /** A history state is a circle around this symbol. */
  readonly history?: 'H' | 'H*';
  /** Transitions that do not leave the state. */
  readonly inside: readonly ChartTransition[];
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly height: number;
}

/** All transitions from one state to another share one arrow. */
export interface ChartArrow {
  readonly from: string;
  readonly to: string;
  readonly transitions: readonly ChartTransition[];
  readonly points: readonly (readonly [number, number])[];
  /** The upper left corner of its label. */
  readonly label: readonly [number, number];
}

export interface Chart {
  /** The machine ID in traces. */
  readonly id: string;
  readonly package: string;
  readonly width: number;
  readonly height: number;
  /** The outer ones first. */
  readonly states: readonly ChartState[];
  readonly arrows: readonly ChartArrow[];
}

/** Sizes that the layout and the drawings share, in pixels. */
export const chartMetrics = {
  titleHeight: 24,
  rowHeight: 15,
  /** Of the lines of an arrow's label. */
  lineHeight: 12,
  padding: 10,
  /** Of the text on an arrow and in a state. */
  fontSize: 10.5,
  titleSize: 12.5,
} as const;

export const titleOfChart = ({ states, id }: Chart): string => states[0]?.title ?? id;

/** `EVENT [guard] / actions`, as in UML. */
export const transitionInFull = ({ label, actions }: ChartTransition): string =>
  actions.length === 0 ? label : `${label} / ${actions.join(', ')}`;

/** A line of an arrow's label. */
export interface LabelLine {
  readonly transition: ChartTransition;
  readonly text: string;
}

/** The lines of an arrow's label. A guard gets its own line, because the labels decide the width of a chart. */
export const labelLines = ({ transitions }: Pick<ChartArrow, 'transitions'>): readonly LabelLine[] =>
  transitions.flatMap((transition) =>
    transition.label.split(/ (?=\[)/).map((text) => ({ transition, text })),
  );

/** Where a line of an arrow's label begins. */
export const linePlace = ({ label: [x, y] }: ChartArrow, row: number): readonly [number, number] => [
  x + 3,
  tenth(y + 11 + row * chartMetrics.lineHeight),
];

/** Where the text of a transition stands that does not leave its state. The box of the whole machine has no title. */
export const rowPlace = ({ path, x, y }: ChartState, row: number): readonly [number, number] => [
  x + chartMetrics.padding,
  y + (path === '' ? 14 : chartMetrics.titleHeight + 10) + row * chartMetrics.rowHeight,
];

const cornerRadius = 5;

/** The line of an arrow as the path of an SVG, with rounded corners. */
export function arrowPath(points: readonly (readonly [number, number])[]): string {
  let path = '';
  for (const [index, [x, y]] of points.entries()) {
    const [before, after] = [points[index - 1], points[index + 1]];
    if (before === undefined) path += `M${x},${y}`;
    else if (after === undefined) path += `L${x},${y}`;
    else path += `L${towards([x, y], before).join(',')}Q${x},${y} ${towards([x, y], after).join(',')}`;
  }
  return path;
}

function towards(
  [x, y]: readonly [number, number],
  [toX, toY]: readonly [number, number],
): readonly [number, number] {
  const length = Math.hypot(toX - x, toY - y);
  if (length === 0) return [x, y];
  const share = Math.min(cornerRadius, length / 2) / length;
  return [tenth(x + (toX - x) * share), tenth(y + (toY - y) * share)];
}

const tenth = (value: number): number => Math.round(value * 10) / 10;

/** The short arrow into an initial state: its line, and the centre of the dot at which it begins. */
export function initialArrow({ x, y }: ChartState): {
  readonly line: string;
  readonly dot: readonly [number, number];
} {
  const dot = [tenth(x - 9), tenth(y - 7)] as const;
  return { line: `M${dot.join(',')}Q${tenth(x + 9)},${tenth(y - 9)} ${tenth(x + 10)},${y}`, dot };
}
