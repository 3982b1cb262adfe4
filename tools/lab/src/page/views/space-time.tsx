/**
 * The space-time diagram, with a row for each node, time from left to right, and an arrow for each message. The causes
 * and consequences of the current step are highlighted.
 */
import { computed, signal } from '@preact/signals';
import type { JSX } from 'preact';
import { dependOn } from '../depend-on.ts';
import type { RunLog, Sent } from '../run/run-log.ts';
import { changesOf, colourOf, grouped, noDataSince, spaced } from '../run/labels.ts';
import { duration, timeIn } from '../run/times.ts';
import { titleOf } from '../run/titles.ts';
import {
  growth,
  index,
  isFocused,
  related,
  run,
  seek,
  seekTime,
  selectedMessage,
  shownNode,
  timeMs,
} from '../state.ts';
import { Canvas, colour, type Surface, themeChanges } from './canvas.tsx';
import { hatch } from './hatch.ts';
import { messageColour } from './message-colours.ts';
import { shortNames } from './short-names.ts';

/** True: steps are evenly spaced, which helps with bursty runs. False: distances show time. */
export const isByStep = signal(false);
/** How many pixels a millisecond or a step takes. */
export const zoom = signal({ time: 3, step: 14 });

const gutter = 74;
const top = 18;
/** The horizontal position of the current step, as a part of the width: more is shown of the past than of the future. */
const headShare = 0.62;

/**
 * A part of the diagram, and where things are in it. The whole diagram is one long picture: each moment has a fixed place
 * in it, and a view begins somewhere.
 */
interface View {
  readonly log: RunLog;
  readonly rows: ReadonlyMap<string, number>;
  readonly rowHeight: number;
  /** What lies to the left of this is hidden by the names. */
  readonly left: number;
  readonly width: number;
  /** The place in the long picture at which this view begins. */
  readonly origin: number;
  readonly xOfTime: (ms: number) => number;
  readonly xOfStep: (index: number) => number;
  readonly first: number;
  readonly last: number;
}

type Frame = Pick<View, 'origin' | 'left' | 'width'> & { readonly height: number };

function makeView(log: RunLog, { origin, left, width, height }: Frame): View {
  const rowHeight = (height - top - 4) / Math.max(1, log.nodes.length);
  const rows = new Map(log.nodes.map((node, row) => [node, top + (row + 0.5) * rowHeight]));
  const { time, step } = zoom.value;
  const inStep = (ms: number): number => {
    const at = log.indexAt(ms);
    if (at === -1 || at === log.length - 1) return at;
    const [from, to] = [log.timeAt(at), log.timeAt(at + 1)];
    return at + (to > from ? Math.min(1, (ms - from) / (to - from)) : 0);
  };
  const xOfTime = isByStep.value
    ? (ms: number) => inStep(ms) * step - origin
    : (ms: number) => ms * time - origin;
  const xOfStep = isByStep.value
    ? (at: number) => at * step - origin
    : (at: number) => log.timeAt(at) * time - origin;
  const [begin, end] = [origin + left, origin + width];
  const [first, last] = isByStep.value
    ? [Math.floor(begin / step) - 1, Math.ceil(end / step) + 1]
    : [log.indexAt(begin / time), log.indexAt(end / time) + 1];
  const clamp = (at: number): number => Math.max(0, Math.min(log.length - 1, at));
  return {
    log,
    rows,
    rowHeight,
    left,
    width,
    origin,
    xOfTime,
    xOfStep,
    first: clamp(first),
    last: clamp(last),
  };
}

/** What is shown now. */
function viewOf({ width, height }: Surface): View | null {
  const log = run.value?.log;
  if (log === undefined || log.length === 0) return null;
  const { time, step } = zoom.value;
  const passed = isByStep.value ? index.value * step : timeMs.value * time;
  // At the beginning there is nothing to its left.
  const headX = gutter + Math.min((width - gutter) * headShare, Math.max(0, passed) + 20);
  // In whole pixels, so that finished parts of the picture need not be drawn again when they move.
  const origin = Math.round((passed - headX) * devicePixelRatio) / devicePixelRatio;
  return makeView(log, { origin, left: gutter, width, height });
}

const font = (size: number, weight = 400): string =>
  `${weight} ${size}px system-ui, 'DejaVu Sans', sans-serif`;

/** Draws the row of each node: the colour shows its status, and a gap shows that it was down, or that its data is missing. */
function drawStatuses(pen: CanvasRenderingContext2D, view: View): void {
  const { log, rows, rowHeight, width } = view;
  const band = Math.min(16, rowHeight * 0.5);
  for (const [node, y] of rows) {
    const statuses = log.statusesOf(node);
    for (const [at, { index: from, status, stallMs }] of statuses.entries()) {
      const next = statuses[at + 1];
      const left = Math.max(view.left, view.xOfStep(from));
      if (left > width) break;
      const right = Math.min(width, next === undefined ? width : view.xOfStep(next.index));
      if (right <= left) continue;
      const isGap = status === 'down' || status === 'silent';
      pen.fillStyle = colour(colourOf(status));
      pen.globalAlpha =
        stallMs !== undefined ? 0.5 : status === 'leader' || status === 'leaseController' ? 0.28 : 0.12;
      if (!isGap) pen.fillRect(left, y - band / 2, right - left, band);
      pen.globalAlpha = isGap ? 0.5 : 0.8;
      if (isGap) {
        for (let x = left; x < right; x += 6) pen.fillRect(x, y, 2, 1);
      } else pen.fillRect(left, y - 0.5, right - left, 1);
    }
    pen.globalAlpha = 1;
  }
}

/** Hatches the periods that cannot be stepped through. */
function drawGaps(pen: CanvasRenderingContext2D, view: View): void {
  const band = Math.min(16, view.rowHeight * 0.5);
  for (const { node, index: from, toMs } of view.log.gaps) {
    const [left, right] = [Math.max(0, view.xOfStep(from)), Math.min(view.width, view.xOfTime(toMs))];
    if (left < right) hatch(pen, left, (view.rows.get(node) ?? -band) - band / 2, right - left, band);
  }
}

const isHidden = ({ groups, steps }: RunLog, at: number): boolean => groups.hides(steps[at]?.core ?? '');

interface Arrow {
  readonly sent: Sent;
  /** The step that the message caused; -1: none. */
  readonly step: number;
  readonly isDelivered: boolean;
  readonly from: readonly [number, number];
  readonly to: readonly [number, number];
}

/** The arrows of a message: one for each copy. The arrow of a lost message ends half way. */
function* arrowsOf(view: View, sent: Sent): Generator<Arrow> {
  const { log, rows } = view;
  const [y1, y2] = [rows.get(sent.from), rows.get(sent.to)];
  if (y1 === undefined || y2 === undefined) return;
  // The step that caused a message may have been long before the node sent it.
  const isSentByStep = sent.by !== -1 && Math.abs(log.timeAt(sent.by) - sent.sentAt) < 0.01;
  const x1 = isSentByStep ? view.xOfStep(sent.by) : view.xOfTime(sent.sentAt);
  for (const { fate, at, step } of sent.fates) {
    if (fate === 'duplicated' || isHidden(log, step === -1 ? sent.by : step)) continue;
    const isDelivered = fate === 'delivered';
    const arrivesAt = isDelivered ? at : sent.sentAt + log.flightMs;
    const x = step === -1 ? view.xOfTime(arrivesAt) : view.xOfStep(step);
    const to = isDelivered ? ([x, y2] as const) : ([x1 + Math.max(6, (x - x1) / 2), (y1 + y2) / 2] as const);
    yield { sent, step, isDelivered, from: [x1, y1], to };
  }
}

/** The arrows of all visible messages. */
function* allArrows(view: View): Generator<Arrow> {
  const { log } = view;
  let count = 0;
  for (const sent of log.around(log.timeAt(view.first), log.timeAt(view.last))) {
    // With more arrows, single ones could not be seen anyway.
    if (++count > messagesDrawnMax) return;
    yield* arrowsOf(view, sent);
  }
}

function drawArrow(pen: CanvasRenderingContext2D, { sent, isDelivered, from, to }: Arrow): void {
  pen.strokeStyle = isDelivered ? messageColour(sent.about) : colour('--bad');
  const [x, y] = to;
  pen.beginPath();
  pen.moveTo(...from);
  pen.lineTo(x, y);
  if (!isDelivered) {
    pen.moveTo(x - 3, y - 3);
    pen.lineTo(x + 3, y + 3);
    pen.moveTo(x - 3, y + 3);
    pen.lineTo(x + 3, y - 3);
  }
  pen.stroke();
}

const messagesDrawnMax = 4000;

function drawDot(pen: CanvasRenderingContext2D, view: View, at: number, paint: string, more = 0): void {
  const step = view.log.steps[at] as (typeof view.log.steps)[number];
  const y = view.rows.get(step.node);
  if (y === undefined) return;
  const x = view.xOfStep(at);
  const isLarge = step.core === 'world' || step.machines.some(({ from, to }) => from !== to && from !== '');
  const size = Math.min(view.rowHeight / 3, isLarge ? 4 : 2.2) + more;
  pen.fillStyle = paint;
  if (size < 2) pen.fillRect(x - size, y - size, 2 * size, 2 * size);
  else {
    pen.beginPath();
    pen.arc(x, y, size, 0, 2 * Math.PI);
    pen.fill();
  }
}

/** Draws everything that does not depend on the current step. */
function drawCourse(pen: CanvasRenderingContext2D, view: View): void {
  drawStatuses(pen, view);
  drawGaps(pen, view);
  if (isFocused.value) return;
  pen.globalAlpha = 0.32;
  pen.lineWidth = 1;
  for (const arrow of allArrows(view)) drawArrow(pen, arrow);
  pen.globalAlpha = 1;
  const [world, other] = [colour('--bad'), colour('--soft')];
  /** The position of the last dot in each row. Another dot at the same position is not drawn, because it would not be seen. */
  const drawn = new Map<string, number>();
  for (let at = view.first; at <= view.last; at++) {
    const { node, core, input } = view.log.steps[at] as (typeof view.log.steps)[number];
    const x = view.xOfStep(at);
    if (x - (drawn.get(node) ?? -Infinity) < 1 || isHidden(view.log, at) || input.type === 'MISSED') continue;
    drawn.set(node, x);
    drawDot(pen, view, at, core === 'world' ? world : other);
  }
}

/** Labels each visible stall or gap in the data of a node, also one that began far to the left. */
function drawSilences(pen: CanvasRenderingContext2D, view: View): void {
  pen.font = font(11);
  pen.textAlign = 'left';
  pen.textBaseline = 'bottom';
  pen.fillStyle = colour('--soft');
  for (const [node, y] of view.rows) {
    const statuses = view.log.statusesOf(node);
    for (const [at, { index: from, since, stallMs }] of statuses.entries()) {
      if (since === undefined && stallMs === undefined) continue;
      const left = Math.max(view.left, view.xOfStep(from)) + 8;
      const right = view.xOfStep(statuses[at + 1]?.index ?? from);
      const text = stallMs === undefined ? noDataSince(since) : `stalled for ${duration(stallMs)}`;
      const hasRoom = at === statuses.length - 1 || left + pen.measureText(text).width < right;
      if (hasRoom && left < view.width) pen.fillText(text, left, y - 2);
    }
  }
}

/** The current step, its causes and its consequences. */
const lit = computed(() => [...related.value.past, index.value, ...related.value.future]);

/** Highlights the steps that belong to the current one, the messages between them, and the selected message. */
function drawLit(pen: CanvasRenderingContext2D, view: View): void {
  const { log } = view;
  const { past, future } = related.value;
  const isLit = (at: number): boolean => at === index.value || past.has(at) || future.has(at);
  const [before, after, world] = [colour('--accent'), colour('--good'), colour('--bad')];
  for (const at of lit.value) {
    if (at < view.first || at === -1) continue;
    const sent = log.messageOf(at);
    if (sent !== undefined && sent.by <= view.last && isLit(sent.by)) {
      pen.lineWidth = 2;
      for (const arrow of arrowsOf(view, sent)) if (arrow.step === at) drawArrow(pen, arrow);
    }
    if (at > view.last) continue;
    const paint = past.has(at) ? before : future.has(at) ? after : colour('--soft');
    drawDot(pen, view, at, log.steps[at]?.core === 'world' ? world : paint, 1);
  }
  const chosen = log.message(selectedMessage.value ?? 0);
  if (chosen === undefined) return;
  pen.lineWidth = 3;
  for (const arrow of arrowsOf(view, chosen)) drawArrow(pen, arrow);
}

function drawScale(pen: CanvasRenderingContext2D, view: View, height: number): void {
  pen.font = font(11);
  pen.textAlign = 'center';
  pen.textBaseline = 'middle';
  pen.fillStyle = colour('--soft');
  pen.strokeStyle = colour('--line');
  pen.lineWidth = 1;
  let free = gutter + 20;
  const mark = (x: number, label: string): void => {
    pen.globalAlpha = 0.6;
    pen.beginPath();
    pen.moveTo(x, top);
    pen.lineTo(x, height);
    pen.stroke();
    pen.globalAlpha = 1;
    pen.fillText(label, x, 8);
    free = x + (view.log.isReal ? 90 : 70);
  };
  if (isByStep.value) {
    for (let at = view.first; at <= view.last; at++) {
      const x = view.xOfStep(at);
      if (x < free || x > view.width - 30) continue;
      const ms = view.log.timeAt(at);
      mark(x, view.log.isReal ? timeIn(view.log, ms) : ms.toFixed(1));
    }
    return;
  }
  const every = roundStep(90 / zoom.value.time);
  const toMs = view.log.endMs;
  const leftMs = Math.max(0, timeMs.value - (view.width - gutter) / zoom.value.time);
  for (let ms = Math.ceil(leftMs / every) * every; ms <= toMs; ms += every) {
    const x = view.xOfTime(ms);
    if (x > view.width - 20) break;
    if (x >= gutter + 16) mark(x, view.log.isReal ? timeIn(view.log, ms) : `${grouped(ms)} ms`);
  }
}

/** 1, 2 or 5 with any number of zeros. */
function roundStep(least: number): number {
  const unit = 10 ** Math.floor(Math.log10(least));
  return unit * (least / unit <= 1 ? 1 : least / unit <= 2 ? 2 : least / unit <= 5 ? 5 : 10);
}

function draw(surface: Surface): void {
  const { pen, height, width } = surface;
  dependOn(growth);
  const view = viewOf(surface);
  if (view === null) return;
  drawScale(pen, view, height);
  pen.save();
  pen.beginPath();
  pen.rect(gutter, 0, width - gutter, height);
  pen.clip();
  drawTiles(surface, view);
  drawSilences(pen, view);
  drawLit(pen, view);
  drawHead(pen, view, height);
  pen.restore();
  drawNames(pen, view);
}

const tileWidth = 160;
const tilesMax = 48;

/**
 * Parts of the diagram that are drawn already. While a run plays, the picture only moves, and with many nodes it would take
 * too long to draw all of it in each frame.
 */
const tiles = { of: '', drawn: new Map<string, HTMLCanvasElement>() };

function drawTiles({ pen, height, width }: Surface, view: View): void {
  const { log, origin } = view;
  const look = [
    run.value?.id,
    log.groups.selected,
    log.nodes.length,
    height,
    devicePixelRatio,
    themeChanges.value,
  ];
  const of = [...look, zoom.value.time, zoom.value.step, isByStep.value, isFocused.value].join(' ');
  if (tiles.of !== of) {
    tiles.of = of;
    tiles.drawn.clear();
  }
  for (let at = Math.floor((origin + gutter) / tileWidth); at * tileWidth < origin + width; at++) {
    const tile = makeView(log, { origin: at * tileWidth, left: 0, width: tileWidth, height });
    // Later records may still change a part that is near the end of the run. It is drawn again as often as texts are.
    const key = log.isFinishedAt(tile.last) ? String(at) : `${at} ${growth.value}`;
    const known = tiles.drawn.get(key);
    const picture = known ?? drawTile(tile, height);
    if (known === undefined) {
      tiles.drawn.set(key, picture);
      const [oldest = ''] = tiles.drawn.keys();
      if (tiles.drawn.size > tilesMax) tiles.drawn.delete(oldest);
    }
    pen.drawImage(picture, at * tileWidth - origin, 0, tileWidth, height);
  }
}

function drawTile(view: View, height: number): HTMLCanvasElement {
  const picture = document.createElement('canvas');
  picture.width = tileWidth * devicePixelRatio;
  picture.height = Math.round(height * devicePixelRatio);
  const pen = picture.getContext('2d');
  if (pen === null) return picture;
  pen.scale(devicePixelRatio, devicePixelRatio);
  drawCourse(pen, view);
  return picture;
}

function drawHead(pen: CanvasRenderingContext2D, view: View, height: number): void {
  const { broke } = view.log;
  if (broke !== undefined) {
    const x = view.xOfStep(Math.max(0, view.log.indexOf(broke.seq)));
    pen.fillStyle = colour('--bad');
    pen.fillRect(x - 1, top - 4, 2, height);
  }
  const x = isByStep.value ? view.xOfStep(index.value) : view.xOfTime(timeMs.value);
  pen.strokeStyle = colour('--accent');
  pen.lineWidth = 1.5;
  pen.beginPath();
  pen.moveTo(x, top - 4);
  pen.lineTo(x, height);
  pen.stroke();
  const y = view.rows.get(view.log.steps[index.value]?.node ?? '');
  if (y === undefined) return;
  pen.lineWidth = 2;
  pen.beginPath();
  pen.arc(view.xOfStep(index.value), y, 7, 0, 2 * Math.PI);
  pen.stroke();
}

function drawNames(pen: CanvasRenderingContext2D, view: View): void {
  pen.textAlign = 'left';
  pen.textBaseline = 'middle';
  let free = 0;
  for (const [node, y] of view.rows) {
    if (y < free) continue;
    free = y + 12;
    const isShown = shownNode.value === node;
    pen.font = font(12, isShown ? 700 : 500);
    pen.fillStyle = colour(isShown ? '--accent' : '--text');
    pen.fillText(shortNames(view.log.nodes).get(node) ?? node, 10, y);
  }
}

function find(x: number, y: number, surface: Surface): number {
  const view = viewOf(surface);
  if (view === null || x < gutter) return -1;
  let [found, nearest] = [-1, 12];
  for (let at = view.first; at <= view.last; at++) {
    const row = view.rows.get(view.log.steps[at]?.node ?? '');
    const distance = Math.hypot(view.xOfStep(at) - x, (row ?? -100) - y);
    if (distance < nearest && !isHidden(view.log, at)) [found, nearest] = [at, distance];
  }
  return found;
}

/** The message whose arrow is at a point, and the moment at which it was there. */
function findMessage(x: number, y: number, surface: Surface): { sent: Sent; atMs: number } | null {
  const view = viewOf(surface);
  if (view === null || x < gutter) return null;
  for (const { sent, from, to } of allArrows(view)) {
    const [dx, dy] = [to[0] - from[0], to[1] - from[1]];
    const share = ((x - from[0]) * dx + (y - from[1]) * dy) / (dx * dx + dy * dy || 1);
    if (share < 0 || share > 1) continue;
    if (Math.hypot(from[0] + dx * share - x, from[1] + dy * share - y) > 4) continue;
    const arrivesAt = sent.fates.at(-1)?.at ?? sent.sentAt;
    return { sent, atMs: sent.sentAt + (arrivesAt - sent.sentAt) * share };
  }
  return null;
}

export function SpaceTime(): JSX.Element {
  return (
    <Canvas
      label="Space-time diagram: a row for each node, an arrow for each message"
      draw={draw}
      onPoint={(x, y, surface) => {
        const log = run.value?.log;
        const at = find(x, y, surface);
        const step = log?.steps[at];
        const message = step === undefined ? findMessage(x, y, surface)?.sent : undefined;
        if (message !== undefined) return `${spaced(message.about)}, ${message.from} → ${message.to}`;
        if (log === undefined || step === undefined) return '';
        return [`${step.node}: ${titleOf(log, at)}`, timeIn(log, log.timeAt(at)), ...changesOf(step)].join(
          '\n',
        );
      }}
      onPick={(x, y, surface) => {
        const at = find(x, y, surface);
        if (at !== -1) return seek(at);
        const found = findMessage(x, y, surface);
        if (found === null) return;
        seekTime(found.atMs);
        selectedMessage.value = found.sent.id;
      }}
      onDrag={(dx) => {
        if (isByStep.value) {
          if (Math.abs(dx) >= 1) seek(index.value - Math.round(dx / zoom.value.step || Math.sign(dx)));
        } else
          seekTime(Math.max(0, Math.min(run.value?.log.endMs ?? 0, timeMs.value - dx / zoom.value.time)));
      }}
      onWheel={(event) => {
        if (Math.abs(event.deltaX) > Math.abs(event.deltaY)) {
          if (!isByStep.value) seekTime(Math.max(0, timeMs.value + event.deltaX / zoom.value.time));
          return;
        }
        zoomBy(event.deltaY < 0 ? 1.2 : 1 / 1.2);
      }}
    />
  );
}

export function zoomBy(factor: number): void {
  const { time, step } = zoom.value;
  zoom.value = isByStep.value
    ? { time, step: Math.max(0.5, Math.min(60, step * factor)) }
    : { time: Math.max(0.01, Math.min(500, time * factor)), step };
}
