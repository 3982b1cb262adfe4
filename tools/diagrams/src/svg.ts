/**
 * A statechart as an SVG file that needs nothing else: above the drawing, below it what each state is for and what its
 * transitions do. The drawing alone has no room for that. It has a background of its own, because a page that shows it
 * may be light while the reader's system is dark.
 */
import {
  arrowPath,
  type Chart,
  type ChartArrow,
  chartMetrics,
  type ChartState,
  initialArrow,
  labelLines,
  linePlace,
  rowPlace,
  titleOfChart,
  transitionInFull,
} from './chart.ts';
import { textWidth, wrapText } from './text-width.ts';
import { escapeXml } from './xml.ts';

const { rowHeight, padding, fontSize, titleSize } = chartMetrics;
const margin = 14;
const headerHeight = 34;
const columnWidth = 330;
const columnGap = 26;
const blockGap = 9;
/** GitHub shows a picture up to about this width in its own size. */
const besideMax = 880;

interface Colours {
  readonly back: string;
  readonly state: string;
  readonly group: string;
  readonly border: string;
  readonly line: string;
  readonly title: string;
  readonly text: string;
}

const light: Colours = {
  back: '#ffffff',
  state: '#eef4fd',
  group: '#f7f8fa',
  border: '#7d9cc9',
  line: '#66758a',
  title: '#1c2430',
  text: '#3d4858',
};
const dark: Colours = {
  back: '#14171c',
  state: '#1f2c40',
  group: '#1a1e25',
  border: '#5f83b8',
  line: '#8b99ad',
  title: '#eef1f5',
  text: '#c3ccd8',
};

const rulesOf = ({ back, state, group, border, line, title, text }: Colours): string =>
  [
    `.back{fill:${back}}`,
    `.state{fill:${state};stroke:${border}}`,
    `.group{fill:${group};stroke:${line};stroke-opacity:.45}`,
    `.any{fill:${back};stroke:${line};stroke-dasharray:4 3}`,
    `.arrow{fill:none;stroke:${line}}`,
    `.tip{fill:${line}}`,
    `text{fill:${text}}`,
    `.title{fill:${title}}`,
    `.label{stroke:${back}}`,
  ].join('');

const style = [
  `text{font:${fontSize}px Arial,Helvetica,'Liberation Sans',sans-serif}`,
  `.title{font-size:${titleSize}px;font-weight:700}`,
  '.name{font-size:15px}',
  // Where a label lies on a line, the line seems to pass behind it.
  '.label{paint-order:stroke;stroke-width:4px;stroke-linejoin:round}',
  rulesOf(light),
  `@media(prefers-color-scheme:dark){${rulesOf(dark)}}`,
].join('');

export function svgOf(chart: Chart): string {
  const { key, x: keyX, y: keyY, inner } = placeKey(chart);
  const width = Math.ceil(inner + 2 * margin);
  const height = Math.ceil(
    Math.max(headerHeight + chart.height, keyY + Math.max(...key.map(heightOf))) + margin,
  );
  const left = Math.round(margin + (keyX > margin ? 0 : (inner - chart.width) / 2));
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}">`,
    `<title>${escapeXml(titleOfChart(chart))}</title>`,
    `<style>${style}</style>`,
    '<defs><marker id="tip" viewBox="0 0 8 8" refX="7" refY="4" markerWidth="8" markerHeight="8" markerUnits="userSpaceOnUse" orient="auto"><path class="tip" d="M0,.6 7.4,4 0,7.4z"/></marker></defs>',
    `<rect class="back" width="${width}" height="${height}" rx="8"/>`,
    text(margin, 24, titleOfChart(chart), 'title name'),
    `<g transform="translate(${left},${headerHeight})">`,
    ...chart.states.flatMap(drawState),
    ...chart.arrows.map(drawLine),
    // Above all lines, so that no line crosses a label.
    ...chart.arrows.flatMap(drawLabel),
    '</g>',
    ...key.flatMap((blocks, at) => drawColumn(blocks, keyX + at * (columnWidth + columnGap), keyY)),
    '</svg>',
    '',
  ].join('\n');
}

interface Placed {
  /** The state descriptions, in columns. */
  readonly key: readonly (readonly Block[])[];
  readonly x: number;
  readonly y: number;
  /** The width of everything between the margins. */
  readonly inner: number;
}

/** The text stands beside a narrow drawing, and below a wide one. */
function placeKey(chart: Chart): Placed {
  const blocks = chart.states.map((state) => blockOf(chart, state)).filter(({ lines }) => lines.length > 0);
  const beside = chart.width + columnGap + columnWidth;
  if (beside <= besideMax)
    return { key: [blocks], x: margin + chart.width + columnGap, y: headerHeight + 6, inner: beside };
  const inner = Math.max(chart.width, 2 * columnWidth + columnGap);
  const count = Math.floor((inner + columnGap) / (columnWidth + columnGap));
  return { key: inColumns(blocks, count), x: margin, y: headerHeight + chart.height + 16, inner };
}

function drawState(state: ChartState): string[] {
  const { path, x, y, width, height, title, isComposite, isFinal, isInitial, isRegion, history } = state;
  const rows = state.inside.map(({ label }, row) => text(...rowPlace(state, row), label));
  if (path === '') return rows;
  const kind = isComposite ? 'group' : title === 'any state' ? 'any' : 'state';
  const box = (inset: number): string =>
    `<rect class="${kind}" x="${x + inset}" y="${y + inset}" width="${width - 2 * inset}" height="${height - 2 * inset}" rx="${history === undefined ? 6 - inset / 2 : width / 2}"${isRegion ? ' stroke-dasharray="7 4"' : ''}/>`;
  const { line, dot } = initialArrow(state);
  return [
    box(0),
    ...(isFinal ? [box(2.5)] : []),
    ...(isInitial
      ? [
          `<circle class="tip" cx="${dot[0]}" cy="${dot[1]}" r="3.5"/>`,
          `<path class="arrow" marker-end="url(#tip)" d="${line}"/>`,
        ]
      : []),
    text(
      x + (history === undefined ? padding : (width - textWidth(history, titleSize, true)) / 2),
      y + 16,
      history ?? title,
      'title',
    ),
    ...rows,
  ];
}

const drawLine = ({ points }: ChartArrow): string =>
  `<path class="arrow" marker-end="url(#tip)" d="${arrowPath(points)}"/>`;

const drawLabel = (arrow: ChartArrow): string[] =>
  labelLines(arrow).map((line, row) => text(...linePlace(arrow, row), line.text, 'label'));

/** The description of one state below the drawing. */
interface Block {
  readonly title: string;
  readonly lines: readonly string[];
}

const heightOf = (blocks: readonly Block[]): number =>
  blocks.reduce((sum, { lines }) => sum + 16 + lines.length * rowHeight + blockGap, 0);

/** The blocks in their order, in columns of about the same height. */
function inColumns(blocks: readonly Block[], count: number): readonly (readonly Block[])[] {
  const share = heightOf(blocks) / count;
  const columns: Block[][] = [[]];
  for (const block of blocks) {
    const last = columns.at(-1) as Block[];
    const isFull = last.length > 0 && heightOf(last) + heightOf([block]) / 2 > share;
    if (isFull && columns.length < count) columns.push([block]);
    else last.push(block);
  }
  return columns;
}

function blockOf({ arrows, id }: Chart, state: ChartState): Block {
  const { path, description, entry, exit, inside } = state;
  const isAny = state.title === 'any state';
  const does = [
    ...(entry.length > 0 ? [`entry / ${entry.join(', ')}`] : []),
    ...(exit.length > 0 ? [`exit / ${exit.join(', ')}`] : []),
    ...[...inside, ...arrows.filter(({ from }) => from === path).flatMap(({ transitions }) => transitions)]
      .filter(({ actions }) => actions.length > 0)
      .map(transitionInFull),
  ];
  const lines = [
    ...(isAny ? [] : wrapText(description, fontSize, columnWidth)),
    ...does.flatMap((line) =>
      wrapText(line, fontSize, columnWidth - 8).map((part, row) => `${row === 0 ? '• ' : '   '}${part}`),
    ),
  ];
  return {
    title: isAny ? path.replace(/^(.*)\.\*$/, 'any state of $1').replace('*', 'any state') : path || id,
    lines,
  };
}

function drawColumn(blocks: readonly Block[], x: number, top: number): string[] {
  let y = top;
  return blocks.flatMap(({ title, lines }) => {
    const drawn = [
      text(x, y + 12, title, 'title'),
      ...lines.map((line, row) => text(x, y + 27 + row * rowHeight, line)),
    ];
    y += 16 + lines.length * rowHeight + blockGap;
    return drawn;
  });
}

/** A line of text that keeps its width where the reader has another font. */
function text(x: number, y: number, words: string, kind = ''): string {
  const isBold = kind.startsWith('title');
  const size = kind.includes('name') ? 15 : isBold ? titleSize : fontSize;
  const width = textWidth(words, size, isBold).toFixed(1);
  const attributes = `${kind === '' ? '' : ` class="${kind}"`} x="${x}" y="${y}" textLength="${width}"`;
  return `<text${attributes} lengthAdjust="spacingAndGlyphs">${escapeXml(words)}</text>`;
}
