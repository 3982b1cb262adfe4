/**
 * Draws a machine. Active states and the transitions of the current step are highlighted. Pointing at a part shows its
 * description. States and transitions are links, which the keyboard reaches too.
 */
import type { JSX } from 'preact';
import {
  arrowPath,
  type Chart,
  type ChartArrow,
  chartMetrics,
  type ChartState,
  type ChartTransition,
  initialArrow,
  labelLines,
  linePlace,
  rowPlace,
  titleOfChart,
  transitionInFull,
} from '@cluster/diagrams/chart';
import { isTroubled } from '../run/labels.ts';

export interface StatechartProps {
  readonly chart: Chart;
  /** Paths of the states that are active, their parents included. */
  readonly active: ReadonlySet<string>;
  /** Names of the transitions that the step shown has taken. */
  readonly taken: ReadonlySet<string>;
  /** True: the whole chart is shown, however small. False: it is large enough to read, and may have to be scrolled. */
  readonly isWhole: boolean;
  /** Called when a transition is clicked, with its source state. */
  readonly onAsk: (transition: ChartTransition, source: string) => void;
  /** Called when a state is clicked. */
  readonly onAskState: (state: ChartState, isActive: boolean) => void;
  /** Called for a shift-click, which toggles a breakpoint. */
  readonly onBreak: (transition: ChartTransition, source: string, target: string) => void;
  readonly onBreakState: (path: string) => void;
}

/** At this scale, the smallest text has 11 px. */
const legibleScale = 1.05;

/** The attributes that make a text of the chart a link. Unlike a button, a link leaves the space bar to playback. */
const pressable = (label: string, press: (isShifted: boolean) => void): JSX.IntrinsicElements['text'] => ({
  role: 'link',
  tabindex: 0,
  'aria-label': label,
  onClick: ({ shiftKey }) => press(shiftKey),
  onKeyDown: ({ key, shiftKey }) => {
    if (key === 'Enter') press(shiftKey);
  },
});

export function Statechart(props: StatechartProps): JSX.Element {
  const { chart, active, taken, isWhole } = props;
  const isLit = (arrow: ChartArrow): boolean => arrow.transitions.some(({ name }) => taken.has(name));
  const isOpen = ({ from }: ChartArrow): boolean => active.has(sourceOf(from));
  const classOf = (arrow: ChartArrow): string =>
    `arrow${isOpen(arrow) ? ' open' : ''}${isLit(arrow) ? ' taken' : ''}`;
  // Highlighted arrows are drawn last, above the others.
  const arrows = chart.arrows.toSorted((a, b) => rank(a) - rank(b));
  function rank(arrow: ChartArrow): number {
    return (isOpen(arrow) ? 1 : 0) + (isLit(arrow) ? 2 : 0);
  }
  return (
    <svg
      class="chart"
      viewBox={`0 0 ${chart.width} ${chart.height}`}
      style={{
        maxWidth: `${chart.width * 1.3}px`,
        ...(isWhole
          ? {}
          : { minWidth: `${chart.width * legibleScale}px`, minHeight: `${chart.height * legibleScale}px` }),
      }}
      role="group"
      aria-label={`Statechart ${titleOfChart(chart)}`}
    >
      <defs>
        {['', 'open', 'taken'].map((kind) => (
          <marker
            key={kind}
            id={`tip-${kind}`}
            class={`tip ${kind}`}
            viewBox="0 0 8 8"
            refX="7"
            refY="4"
            markerWidth="7"
            markerHeight="7"
            markerUnits="userSpaceOnUse"
            orient="auto"
          >
            <path d="M0,0.6 L7.4,4 L0,7.4 z" />
          </marker>
        ))}
      </defs>
      {chart.states.map((state) => (
        <State key={state.path} {...props} state={state} isActive={active.has(state.path)} />
      ))}
      {arrows.map((arrow) => (
        <g key={`${arrow.from} ${arrow.to}`} class={classOf(arrow)}>
          <path d={arrowPath(arrow.points)} marker-end={`url(#tip-${tipOf(arrow)})`} />
          <title>{arrow.transitions.map(transitionInFull).join('\n')}</title>
        </g>
      ))}
      {/* Above all lines, so that no line crosses a label. Their order is fixed, because a moved element loses the focus. */}
      {chart.arrows.map((arrow) => (
        <g key={`label ${arrow.from} ${arrow.to}`} class={classOf(arrow)}>
          <title>{arrow.transitions.map(transitionInFull).join('\n')}</title>
          <Words {...props} arrow={arrow} />
        </g>
      ))}
    </svg>
  );
  function tipOf(arrow: ChartArrow): string {
    if (isLit(arrow)) return 'taken';
    return isOpen(arrow) ? 'open' : '';
  }
}

const { padding } = chartMetrics;

/** An arrow from any state inside a composite one belongs to that. */
const sourceOf = (from: string): string => from.replace(/\.?\*$/, '');

function Words({
  chart,
  arrow,
  taken,
  onAsk,
  onBreak,
}: StatechartProps & { arrow: ChartArrow }): JSX.Element {
  const [from, to] = [arrow.from, arrow.to].map(
    (path) => chart.states.find((state) => state.path === path)?.title,
  );
  const lines = labelLines(arrow);
  return (
    <>
      {arrow.transitions.map((transition, at) => (
        <text
          key={at}
          class={`words${taken.has(transition.name) ? ' taken' : ''}`}
          {...pressable(`${transition.label || 'always'}, from ${from} to ${to}`, (isShifted) =>
            (isShifted ? onBreak : onAsk)(transition, sourceOf(arrow.from), arrow.to),
          )}
        >
          {lines.map((line, row) =>
            line.transition === transition ? (
              <tspan key={row} x={linePlace(arrow, row)[0]} y={linePlace(arrow, row)[1]}>
                {line.text}
              </tspan>
            ) : null,
          )}
        </text>
      ))}
    </>
  );
}

type StateProps = StatechartProps & { state: ChartState; isActive: boolean };

function State({
  state,
  isActive,
  taken,
  onAsk,
  onAskState,
  onBreak,
  onBreakState,
}: StateProps): JSX.Element {
  const { x, y, width, height, title, inside, isRegion, history } = state;
  const isAny = title === 'any state';
  const kind = `${state.isComposite ? 'composite' : 'simple'}${state.path === '' ? ' whole' : ''}${isRegion ? ' region' : ''}${history === undefined ? '' : ' history'}`;
  const does = [
    ...inside.map(transitionInFull),
    ...(state.entry.length > 0 ? [`on entry: ${state.entry.join(', ')}`] : []),
    ...(state.exit.length > 0 ? [`on exit: ${state.exit.join(', ')}`] : []),
  ];
  return (
    <g
      data-path={state.path}
      class={`state ${kind}${isActive ? ' active' : ''}${isAny ? ' any' : ''}${isTroubled(title) ? ' troubled' : ''}`}
    >
      <title>{[title, state.description, ...does].filter((line) => line !== '').join('\n')}</title>
      <rect x={x} y={y} width={width} height={height} rx={history === undefined ? 6 : width / 2} />
      {state.isFinal ? (
        <rect x={x + 2.5} y={y + 2.5} width={width - 5} height={height - 5} rx={4.75} />
      ) : null}
      {state.isInitial ? <Beginning state={state} /> : null}
      {state.path === '' ? null : (
        <text
          x={x + (history === undefined ? padding : width / 2)}
          y={y + 16}
          class="title"
          aria-current={isActive}
          {...pressable(`state ${title}${history === undefined ? '' : `, ${history}`}`, (isShifted) =>
            isShifted && !isAny ? onBreakState(state.path) : onAskState(state, isActive),
          )}
        >
          {history ?? title}
        </text>
      )}
      {inside.map((transition, row) => {
        const [left, base] = rowPlace(state, row);
        return (
          <text
            key={`${transition.name} ${transition.label}`}
            x={left}
            y={base}
            class={`words${taken.has(transition.name) ? ' taken' : ''}`}
            {...pressable(`${transition.label}, in ${title}`, (isShifted) =>
              (isShifted ? onBreak : onAsk)(transition, state.path, state.path),
            )}
          >
            {transition.label}
          </text>
        );
      })}
    </g>
  );
}

function Beginning({ state }: { state: ChartState }): JSX.Element {
  const { line, dot } = initialArrow(state);
  return (
    <g class="arrow">
      <circle cx={dot[0]} cy={dot[1]} r={3} />
      <path d={line} marker-end="url(#tip-)" />
    </g>
  );
}
