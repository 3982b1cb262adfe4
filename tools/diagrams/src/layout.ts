/**
 * Computes the layout of a statechart with ELK. The caller supplies ELK, because the lab runs it in a worker.
 *
 * In a cycle, ELK itself would decide which arrows lead back, and might put the initial state anywhere. So arrows that
 * lead back are reversed for ELK, and reversed again in its result.
 */
import type { ELK, ElkExtendedEdge, ElkNode } from 'elkjs/lib/elk-api.js';
import { type Chart, type ChartArrow, chartMetrics, type ChartState, labelLines } from './chart.ts';
import type { Outline, OutlineArrow, OutlineState } from './outline.ts';
import { textWidth } from './text-width.ts';

/** Increase this when the layout of an unchanged machine changes: stored layouts are then computed again. */
export const layoutVersion = 3;

/** The lab's panel for a chart in a window of 1280×720. Of several layouts, the one that can be drawn largest in it is used. */
const panel = { width: 620, height: 500 };

type Direction = 'RIGHT' | 'DOWN';

/** The direction of the arrows between the top-level states, and inside composite states. */
type Flow = readonly [outer: Direction, inner: Direction];

export async function layoutWith(
  elk: ELK,
  packageName: string,
  id: string,
  outline: Outline,
): Promise<Chart> {
  const flows: Flow[] = [
    ['DOWN', 'DOWN'],
    ['RIGHT', 'RIGHT'],
  ];
  if (hasClosed(outline, outline.root)) flows.push(['DOWN', 'RIGHT'], ['RIGHT', 'DOWN']);
  const charts: Chart[] = [];
  for (const flow of flows)
    charts.push(chartFrom(packageName, id, outline, await elk.layout(graphOf(outline, flow))));
  const scale = ({ width, height }: Chart): number => Math.min(panel.width / width, panel.height / height);
  return charts.toSorted((a, b) => scale(b) - scale(a))[0] as Chart;
}

/** Whether a state has one level of children, and no arrow crosses its border. Only then can ELK lay out its inside separately. */
const isClosed = ({ arrows }: Outline, { path, children }: OutlineState): boolean =>
  children.length > 0 &&
  children.every((child) => child.children.length === 0) &&
  arrows.every(({ from, to }) => from.startsWith(`${path}.`) === to.startsWith(`${path}.`));

const hasClosed = (outline: Outline, { children }: OutlineState): boolean =>
  children.some((child) => isClosed(outline, child) || hasClosed(outline, child));

const isBack = ({ ranks }: Outline, { from, to }: OutlineArrow): boolean =>
  (ranks.get(to) ?? 0) < (ranks.get(from) ?? 0);

const { titleHeight, rowHeight, lineHeight, padding, fontSize, titleSize } = chartMetrics;
const lineWidth = (line: string): number => textWidth(line, fontSize);

const rowsOf = ({ inside }: OutlineState): number => inside.length;

function sizeOf(state: OutlineState): { width: number; height: number } {
  if (state.history !== undefined) return { width: titleHeight, height: titleHeight };
  const title = textWidth(state.title, titleSize, true);
  const width = Math.ceil(
    Math.max(64, title, ...state.inside.map(({ label }) => lineWidth(label))) + 2 * padding,
  );
  return { width, height: titleHeight + rowsOf(state) * rowHeight + (rowsOf(state) > 0 ? padding : 6) };
}

const optionsFor = (direction: Direction): Record<string, string> => ({
  'elk.algorithm': 'layered',
  'elk.direction': direction,
  'elk.edgeRouting': 'ORTHOGONAL',
  'elk.layered.spacing.nodeNodeBetweenLayers': '10',
  'elk.layered.spacing.edgeNodeBetweenLayers': '10',
  'elk.layered.spacing.edgeEdgeBetweenLayers': '6',
  'elk.spacing.nodeNode': '18',
  'elk.spacing.edgeNode': '10',
  'elk.spacing.edgeEdge': '7',
  'elk.spacing.edgeLabel': '0',
  'elk.layered.nodePlacement.strategy': 'NETWORK_SIMPLEX',
});

function graphOf(outline: Outline, [outer, inner]: Flow): ElkNode {
  const node = (state: OutlineState, around: Direction): ElkNode => {
    const { width, height } = sizeOf(state);
    const id = idOf(state.path);
    if (state.children.length === 0) return { id, width, height };
    const direction = state.path !== '' && isClosed(outline, state) ? inner : around;
    const top = state.path === '' ? 12 + rowsOf(state) * rowHeight : height + 2;
    const isTurned = direction !== around;
    return {
      id,
      children: state.children
        .toSorted((a, b) => (outline.ranks.get(a.path) ?? 0) - (outline.ranks.get(b.path) ?? 0))
        .map((child) => node(child, direction)),
      layoutOptions: {
        ...optionsFor(direction),
        'elk.hierarchyHandling': isTurned ? 'SEPARATE_CHILDREN' : 'INCLUDE_CHILDREN',
        'elk.padding': `[top=${top},left=14,bottom=10,right=10]`,
        'elk.nodeSize.constraints': 'MINIMUM_SIZE',
        'elk.nodeSize.minimum': `(${width}, ${height})`,
        'org.eclipse.elk.json.edgeCoords': 'ROOT',
      },
    };
  };
  const edges = outline.arrows.map((arrow, index): ElkExtendedEdge => {
    const lines = labelLines(arrow).map(({ text }) => text);
    const [source, target] = isBack(outline, arrow) ? [arrow.to, arrow.from] : [arrow.from, arrow.to];
    const size = {
      width: Math.ceil(Math.max(...lines.map(lineWidth))) + 6,
      height: lines.length * lineHeight + 2,
    };
    const label = {
      text: lines.join('\n') || ' ',
      ...size,
      layoutOptions: { 'elk.edgeLabels.inline': 'true' },
    };
    return { id: `arrow ${index}`, sources: [idOf(source)], targets: [idOf(target)], labels: [label] };
  });
  return { ...node(outline.root, outer), edges };
}

/** The prefix keeps a state apart from the root and from arrows, whatever its name. */
const idOf = (path: string): string => `state ${path}`;

const round = (value: number | undefined): number => Math.round((value ?? 0) * 10) / 10;

function chartFrom(packageName: string, id: string, outline: Outline, root: ElkNode): Chart {
  const states: ChartState[] = [];
  const place = (state: OutlineState, node: ElkNode, left: number, top: number): void => {
    const [x, y] = state.path === '' ? [0, 0] : [left + (node.x ?? 0), top + (node.y ?? 0)];
    const { children, ...words } = state;
    states.push({
      ...words,
      isComposite: children.length > 0,
      x: round(x),
      y: round(y),
      width: round(node.width),
      height: round(node.height),
    });
    for (const child of children) {
      const found = node.children?.find((one) => one.id === idOf(child.path));
      if (found !== undefined) place(child, found, x, y);
    }
  };
  place(outline.root, root, 0, 0);
  const arrows = (root.edges ?? []).map((edge, index): ChartArrow => {
    const arrow = outline.arrows[index] as OutlineArrow;
    const points = (edge.sections ?? []).flatMap(({ startPoint, bendPoints = [], endPoint }) =>
      [startPoint, ...bendPoints, endPoint].map(({ x, y }) => [round(x), round(y)] as const),
    );
    const [label] = edge.labels ?? [];
    return {
      ...arrow,
      points: isBack(outline, arrow) ? points.toReversed() : points,
      label: [round(label?.x), round(label?.y)],
    };
  });
  return { id, package: packageName, width: round(root.width), height: round(root.height), states, arrows };
}
