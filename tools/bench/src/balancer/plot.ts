/**
 * Plots the comparison: a panel for each size and load, a line for each scenario, and on it a dot for each strategy, placed by its
 * p99 relative to the oracle's.
 */
import { svg, text } from '../svg.ts';
import { type Comparison, errorShareMax } from './comparison.ts';

const colors: Readonly<Record<string, string>> = {
  C3: '#0072b2',
  Prequal: '#cc79a7',
  'peak EWMA': '#009e73',
  'least connections': '#e69f00',
  'two choices': '#56b4e9',
  'locality-aware': '#999933',
  'weighted-round-robin': '#aaaaaa',
};
const oursColor = '#d50000';
const panel = { width: 560, height: 330, left: 118, right: 20, top: 34, bottom: 34 };
/** The width that the legend needs. */
const widthMin = 940;
const margin = { top: 96, side: 16, bottom: 30 };
/** Multiple of the oracle's p99 at the right edge; worse values are drawn there as an arrow. */
const worst = 16;
/** The oracle optimizes the mean: a strategy may have a better p99. */
const best = 0.75;
const ticks = [1, 1.5, 2, 3, 4, 6, 8, 12, 16];

export function plotComparisons(comparisons: readonly Comparison[]): string {
  const groups = new Map<string, Comparison[]>();
  for (const comparison of comparisons) {
    const title = `${comparison.servers} servers at ${comparison.load * 100}% load`;
    groups.set(title, [...(groups.get(title) ?? []), comparison]);
  }
  const columns = Math.min(2, groups.size);
  const rows = Math.ceil(groups.size / columns);
  const width = Math.max(widthMin, columns * panel.width + 2 * margin.side);
  const height = rows * panel.height + margin.top + margin.bottom;
  const panels = [...groups].map(([title, group], i) => {
    const [x, y] = [i % columns, Math.floor(i / columns)];
    const at = `translate(${margin.side + x * panel.width} ${margin.top + y * panel.height})`;
    return `<g transform="${at}">${drawPanel(title, group)}</g>`;
  });
  return svg(width, height, [
    text(
      margin.side,
      26,
      'Slowest one per cent of the queries, beside an oracle',
      'font-size="18" font-weight="bold"',
    ),
    text(
      margin.side,
      45,
      'p99 of each strategy as a multiple of what could be had by knowing everything; further left is better',
      'fill="#666666"',
    ),
    legend(),
    ...panels,
    text(
      margin.side,
      height - 12,
      'Simulated: 4 workers a server, lognormal service times of 10 ms, a router on every server. A hollow dot lost over 2% of the answers.',
      'fill="#666666" font-size="11"',
    ),
  ]);
}

const line = (x1: number, y1: number, x2: number, y2: number, color: string): string =>
  `<line x1="${x1.toFixed(1)}" y1="${y1.toFixed(1)}" x2="${x2.toFixed(1)}" y2="${y2.toFixed(1)}" stroke="${color}"/>`;

function legend(): string {
  let x = margin.side + 6;
  return [['adaptive (ours)', oursColor] as const, ...Object.entries(colors)]
    .map(([name, color], i) => {
      const entry =
        dot(x, 68, color, i === 0, false) + text(x + 10, 72, name, i === 0 ? 'font-weight="bold"' : '');
      x += 30 + name.length * 7.2;
      return entry;
    })
    .join('');
}

/** Ours is a diamond, so that it is found without colours too. */
function dot(x: number, y: number, color: string, isOurs: boolean, isHollow: boolean): string {
  if (isOurs) {
    const [cx, cy] = [x.toFixed(1), y.toFixed(1)];
    return `<path d="M${cx} ${cy}m0 -7l7 7l-7 7l-7 -7z" fill="${color}" stroke="#ffffff"/>`;
  }
  const paint = isHollow
    ? `fill="#ffffff" stroke="${color}"`
    : `fill="${color}" fill-opacity="0.8" stroke="#ffffff"`;
  return `<circle cx="${x.toFixed(1)}" cy="${y.toFixed(1)}" r="5" ${paint}/>`;
}

function placeOf(ratio: number): number {
  const share = Math.log(Math.min(worst, Math.max(best, ratio)) / best) / Math.log(worst / best);
  return panel.left + share * (panel.width - panel.left - panel.right);
}

function drawPanel(title: string, group: readonly Comparison[]): string {
  const bottom = panel.height - panel.bottom;
  const step = (bottom - panel.top) / group.length;
  const grid = ticks.map((tick) => {
    const x = placeOf(tick);
    const label = text(x, bottom + 15, `${tick}×`, 'text-anchor="middle" fill="#666666" font-size="10"');
    return line(x, panel.top, x, bottom, tick === 1 ? '#999999' : '#eeeeee') + label;
  });
  const lines = group.map((comparison, i) => drawScenario(comparison, panel.top + step * (i + 0.5)));
  return [text(panel.left, 22, title, 'font-weight="bold" font-size="13"'), ...grid, ...lines].join('');
}

function drawScenario({ scenario, ours, oracle, rivals }: Comparison, y: number): string {
  const ratio = (p99Ms: number): number => p99Ms / oracle.p99Ms;
  const dots = Object.entries(rivals).map(([name, { p99Ms, errorShare }]) => {
    const x = placeOf(ratio(p99Ms));
    const color = colors[name] ?? '#000000';
    const isBeyond = ratio(p99Ms) > worst;
    if (isBeyond) return `<path d="M${x.toFixed(1)} ${(y - 5).toFixed(1)}l9 5l-9 5z" fill="${color}"/>`;
    return dot(x, y, color, false, errorShare > errorShareMax);
  });
  return [
    line(panel.left, y, panel.width - panel.right, y, '#dddddd'),
    text(panel.left - 10, y + 4, scenario.name, 'text-anchor="end"'),
    ...dots,
    dot(placeOf(ratio(ours.p99Ms)), y, oursColor, true, false),
  ].join('');
}
