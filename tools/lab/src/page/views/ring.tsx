/** Draws the nodes on a ring, with their status, the cut links between them, and the messages in flight. */
import { computed } from '@preact/signals';
import type { JSX } from 'preact';
import { dependOn } from '../depend-on.ts';
import { type Moment, reaches } from '../run/moments.ts';
import type { RunLog, Sent } from '../run/run-log.ts';
import { colourOf, milliseconds, noDataSince, spaced, subtitleOf } from '../run/labels.ts';
import {
  growth,
  index,
  moment,
  run,
  selectedMessage,
  selectedNode,
  shownNode,
  textMs,
  timeMs,
} from '../state.ts';
import { brokenLinksAt, degradedLinksAt, report, slowAt } from '../report.ts';
import { linkLabel } from '../run/incidents/degraded-links.ts';
import { listed } from '../run/incidents/incident.ts';
import { type Suspicion, suspicionsAt } from '../run/suspicions.ts';
import { slowLabel } from '../run/incidents/slowness.ts';
import { Canvas, colour, type Surface } from './canvas.tsx';
import { messageColour, messagePaint } from './message-colours.ts';
import { shortNames } from './short-names.ts';

interface Point {
  readonly x: number;
  readonly y: number;
}

interface Ring {
  readonly places: ReadonlyMap<string, Point>;
  readonly nodeRadius: number;
  readonly centre: Point;
}

const font = (size: number, weight = 400): string =>
  `${weight} ${size}px system-ui, 'DejaVu Sans', sans-serif`;

const hostsOn = (log: RunLog): readonly string[] => report.value?.hosts ?? log.nodes;
const suspicions = computed(() => suspicionsAt(moment.value));

/** A node that is cut off declares all others dead, so the label says whose view it is, unless many share it. */
function suspicionLabel({ state, observers, isShared }: Suspicion, hosts: readonly string[]): string {
  if (isShared && observers.length > 2) return state;
  const names = observers.toSorted().map((name) => shortNames(hosts).get(name) ?? name);
  return `${state === 'dead' ? 'dead to' : 'suspected by'} ${names.length > 2 ? `${names.length} nodes` : names.join(', ')}`;
}

function layOut(nodes: readonly string[], { width, height }: Surface): Ring {
  const centre = { x: width / 2, y: height / 2 };
  const room = Math.min(width, height) / 2;
  // The gap between neighbours is a third of their size.
  const share = Math.sin(Math.PI / Math.max(3, nodes.length)) / 1.33;
  const nodeRadius = Math.max(3, Math.min(25, ((room - 25) * share) / (1 + share)));
  const radius = room - nodeRadius - (nodeRadius > 12 ? 25 : 10);
  const places = new Map(
    nodes.map((node, at) => {
      const angle = (at / nodes.length) * 2 * Math.PI - Math.PI / 2;
      return [node, { x: centre.x + radius * Math.cos(angle), y: centre.y + radius * Math.sin(angle) }];
    }),
  );
  return { places, nodeRadius, centre };
}

/** The position of a message; null when it is not in flight. Messages of the two directions pass each other on the right. */
function positionOf(
  sent: Sent,
  nowMs: number,
  log: RunLog,
  ring: Ring,
): (Point & { isLost: boolean }) | null {
  const [from, to] = [ring.places.get(sent.from), ring.places.get(sent.to)];
  if (from === undefined || to === undefined || sent.sentAt > nowMs) return null;
  const end = sent.fates.findLast(({ fate }) => fate !== 'duplicated');
  const isLost = end !== undefined && end.fate !== 'delivered';
  // A lost message disappears half way.
  const arrivesAt = isLost || end === undefined ? sent.sentAt + log.flightMs : end.at;
  const share = (nowMs - sent.sentAt) / Math.max(0.001, arrivesAt - sent.sentAt);
  if (share > 1 || (isLost && share > 0.75)) return null;
  const way = isLost ? Math.min(0.5, share) : share;
  const length = Math.hypot(to.x - from.x, to.y - from.y) || 1;
  const bend = Math.sin(way * Math.PI) * Math.min(14, length / 12);
  return {
    x: from.x + (to.x - from.x) * way - ((to.y - from.y) / length) * bend,
    y: from.y + (to.y - from.y) * way + ((to.x - from.x) / length) * bend,
    isLost: isLost && share >= 0.5,
  };
}

function drawCuts({ pen }: Surface, ring: Ring, now: Moment): void {
  if (now.cuts.size === 0 && now.sides.length === 0) return;
  const nodes = [...ring.places];
  pen.strokeStyle = colour('--bad');
  pen.lineWidth = 1.3;
  pen.globalAlpha = nodes.length > 12 ? 0.15 : 0.7;
  for (const [from, a] of nodes) {
    for (const [to, b] of nodes) {
      if (from === to || reaches(now, from, to)) continue;
      // Each direction has its own half of the line.
      pen.setLineDash([4, 4]);
      line(pen, a, { x: (a.x + b.x) / 2, y: (a.y + b.y) / 2 });
      pen.setLineDash([]);
      const [x, y] = [a.x + (b.x - a.x) * 0.36, a.y + (b.y - a.y) * 0.36];
      if (nodes.length <= 12) cross(pen, { x, y }, 3.5);
    }
  }
  pen.globalAlpha = 1;
}

/** Draws the links that a real trace shows to be broken. A one-way partition has an arrow in the direction whose packets are lost. */
function drawBrokenLinks({ pen }: Surface, ring: Ring, nowMs: number): void {
  pen.strokeStyle = colour('--bad');
  pen.lineWidth = 2;
  for (const { from, to, isOneWay } of brokenLinksAt(nowMs)) {
    const [a, b] = [ring.places.get(from), ring.places.get(to)];
    if (a === undefined || b === undefined) continue;
    const angle = Math.atan2(b.y - a.y, b.x - a.x);
    const back = ({ x, y }: Point, length: number, turn = 0): Point => ({
      x: x - length * Math.cos(angle + turn),
      y: y - length * Math.sin(angle + turn),
    });
    const tip = back(b, ring.nodeRadius + 3);
    pen.setLineDash([4, 4]);
    line(pen, a, tip);
    pen.setLineDash([]);
    cross(pen, { x: (a.x + b.x) / 2, y: (a.y + b.y) / 2 }, 5);
    if (isOneWay) for (const turn of [-0.45, 0.45]) line(pen, tip, back(tip, 10, turn));
  }
}

/** More labels would cover each other. */
const labelledLinksMax = 6;

/** Draws a lossy link dotted and a slow link solid, each with its measurement. */
function drawDegradedLinks({ pen }: Surface, ring: Ring, nowMs: number): void {
  const links = degradedLinksAt(nowMs);
  pen.font = font(11, 600);
  pen.textAlign = 'center';
  pen.textBaseline = 'middle';
  pen.lineWidth = links.length > labelledLinksMax ? 1 : 3;
  for (const link of links) {
    const [a, b] = link.ends.map((node) => ring.places.get(node));
    if (a === undefined || b === undefined) continue;
    pen.strokeStyle = colour(link.fault === 'loss' ? '--bad' : '--warm');
    pen.setLineDash(link.fault === 'loss' ? [3, 3] : []);
    line(pen, a, b);
    pen.setLineDash([]);
    if (links.length > labelledLinksMax) continue;
    const [label, x, y] = [linkLabel(link), (a.x + b.x) / 2, (a.y + b.y) / 2];
    const width = pen.measureText(label).width + 6;
    pen.fillStyle = colour('--panel');
    pen.fillRect(x - width / 2, y - 8, width, 16);
    pen.fillStyle = pen.strokeStyle;
    pen.fillText(label, x, y);
  }
}

function line(pen: CanvasRenderingContext2D, from: Point, to: Point): void {
  pen.beginPath();
  pen.moveTo(from.x, from.y);
  pen.lineTo(to.x, to.y);
  pen.stroke();
}

function cross(pen: CanvasRenderingContext2D, { x, y }: Point, size: number): void {
  line(pen, { x: x - size, y: y - size }, { x: x + size, y: y + size });
  line(pen, { x: x - size, y: y + size }, { x: x + size, y: y - size });
}

function drawNode(surface: Surface, ring: Ring, name: string, log: RunLog, now: Moment): void {
  const { pen } = surface;
  const { x, y } = ring.places.get(name) as Point;
  const { nodeRadius } = ring;
  const node = now.nodes.get(name);
  const { status, since } = log.statusAt(name, index.value);
  const isSilent = status === 'silent';
  const isDown = status === 'down' || isSilent;
  const paint = colour(colourOf(status));
  const isShown = shownNode.value === name;
  if (isShown) {
    pen.fillStyle = colour('--accent-soft');
    circle(pen, x, y, nodeRadius + 7);
    pen.fill();
  }
  const [slow] = slowAt(name, timeMs.value);
  if (slow !== undefined) {
    pen.fillStyle = colour('--warm-soft');
    pen.strokeStyle = colour('--warm');
    pen.lineWidth = 2;
    circle(pen, x, y, nodeRadius + 7);
    pen.fill();
    pen.stroke();
  }
  const suspicion = suspicions.value.get(name);
  if (suspicion !== undefined) {
    pen.strokeStyle = colour(suspicion.isShared ? '--bad' : '--faint');
    pen.lineWidth = nodeRadius > 12 && suspicion.isShared ? 2 : 1;
    pen.setLineDash(suspicion.state === 'dead' ? [] : [2, 4]);
    circle(pen, x, y, nodeRadius + Math.min(6, nodeRadius / 3));
    pen.stroke();
  }
  const isFirst = status === 'leader' || status === 'leaseController';
  pen.fillStyle = isFirst ? paint : colour('--panel');
  pen.strokeStyle = paint;
  pen.lineWidth = nodeRadius > 12 ? 2.5 : 1.5;
  pen.setLineDash(isDown ? [3, 3] : []);
  circle(pen, x, y, nodeRadius);
  pen.fill();
  pen.stroke();
  pen.setLineDash([]);
  if (!isDown && nodeRadius > 12) drawTimer(pen, { x, y }, nodeRadius + 4, node, paint);
  pen.textAlign = 'center';
  pen.textBaseline = 'middle';
  const label = shortNames(hostsOn(log)).get(name) ?? name;
  if (nodeRadius < 9) {
    if (ring.places.size > 12) return;
    // The name has no room inside.
    pen.font = font(11, 600);
    pen.fillStyle = colour('--text');
    const half = pen.measureText(label).width / 2;
    return pen.fillText(label, x + (x < ring.centre.x - 1 ? -1 : 1) * (nodeRadius + 4 + half), y);
  }
  pen.fillStyle = isFirst ? colour('--panel') : colour(isDown ? '--soft' : '--text');
  const subtitle = nodeRadius > 18 && !isSilent ? subtitleOf(node) : '';
  pen.font = font(nodeRadius > 18 && label.length <= 5 ? 13 : 11, label.length <= 5 ? 600 : 400);
  // A circle has no room for a leading ellipsis.
  pen.fillText(label.replace(/^…/, ''), x, subtitle === '' ? y : y - 6);
  pen.font = font(11);
  if (subtitle !== '') pen.fillText(subtitle, x, y + 8);
  const lines: (readonly [text: string, paint: string])[] = [];
  if (isSilent && (suspicion === undefined || log.nodes.includes(name)))
    lines.push([log.nodes.includes(name) ? noDataSince(since) : 'no trace', colour('--soft')]);
  else if (slow !== undefined) lines.push([slowLabel(slow), colour('--warm')]);
  else if (!isSilent && nodeRadius > 12 && status !== 'up') lines.push([wordFor(status), paint]);
  if (suspicion !== undefined && ring.places.size <= 12)
    lines.push([suspicionLabel(suspicion, hostsOn(log)), colour(suspicion.isShared ? '--bad' : '--soft')]);
  drawLabel(surface, ring, { x, y }, lines, slow === undefined && suspicion === undefined ? 14 : 17);
}

/** Writes outside of the ring, where there is room. @param distance from the edge of the node, above or below it. */
function drawLabel(
  { pen, width }: Surface,
  { centre, nodeRadius }: Ring,
  { x, y }: Point,
  lines: readonly (readonly [text: string, paint: string])[],
  distance: number,
): void {
  const across = (x - centre.x) / Math.max(1, Math.hypot(x - centre.x, y - centre.y));
  const side = Math.abs(across) > 0.2 ? Math.sign(across) : 0;
  const above = y < centre.y - 1 ? -1 : 1;
  pen.font = font(11, 600);
  const widths = lines.map(([text]) => pen.measureText(text).width);
  const widest = Math.max(0, ...widths);
  const edge = x + side * (nodeRadius + 10);
  const isBeside = side !== 0 && edge + side * widest > 2 && edge + side * widest < width - 2;
  // Above and below a node there is room for only one line. Long labels of two neighbours would overlap, so they move outwards.
  const whole = widths.reduce((sum, one) => sum + one + wordGap, -wordGap);
  const middle = x + side * Math.max(0, whole / 2 - nodeRadius);
  let left = Math.max(2, Math.min(width - 2 - whole, middle - whole / 2));
  for (const [at, [text, paint]] of lines.entries()) {
    const half = (widths[at] as number) / 2;
    pen.fillStyle = paint;
    if (isBeside) pen.fillText(text, edge + side * half, y + (lines.length === 1 ? above * 6 : 14 * at - 7));
    else pen.fillText(text, left + half, y + above * (nodeRadius + distance));
    left += 2 * half + wordGap;
  }
}

const wordGap = 6;

function wordFor(status: string): string {
  if (status.startsWith('frozen')) return 'frozen';
  return spaced(status);
}

/** Draws an arc around a node, for the time until the next timer of its role. */
function drawTimer(
  pen: CanvasRenderingContext2D,
  at: Point,
  radius: number,
  node: ReturnType<Moment['nodes']['get']>,
  paint: string,
): void {
  let left = 0;
  for (const { timer, setAt, dueAt } of node?.timers.values() ?? []) {
    if (!timer.startsWith('role/') || dueAt <= setAt) continue;
    left = Math.max(left, Math.min(1, (dueAt - timeMs.value) / (dueAt - setAt)));
  }
  if (left <= 0) return;
  pen.strokeStyle = paint;
  pen.globalAlpha = 0.45;
  pen.lineWidth = 2.5;
  pen.beginPath();
  pen.arc(at.x, at.y, radius, -Math.PI / 2, -Math.PI / 2 + left * 2 * Math.PI);
  pen.stroke();
  pen.globalAlpha = 1;
}

function circle(pen: CanvasRenderingContext2D, x: number, y: number, radius: number): void {
  pen.beginPath();
  pen.arc(x, y, radius, 0, 2 * Math.PI);
}

function draw(surface: Surface): void {
  const { pen } = surface;
  dependOn(growth);
  const log = run.value?.log;
  if (log === undefined) return;
  const ring = layOut(hostsOn(log), surface);
  const now = moment.value;
  const nowMs = timeMs.value;
  pen.strokeStyle = colour('--line');
  pen.lineWidth = 1;
  const [first] = ring.places.values();
  if (first !== undefined) {
    circle(pen, ring.centre.x, ring.centre.y, ring.centre.y - first.y);
    pen.stroke();
  }
  drawCuts(surface, ring, now);
  drawBrokenLinks(surface, ring, nowMs);
  drawDegradedLinks(surface, ring, nowMs);
  for (const sent of log.around(nowMs, nowMs)) {
    const at = positionOf(sent, nowMs, log, ring);
    if (at === null) continue;
    drawMessage(pen, sent, at, ring);
  }
  for (const name of ring.places.keys()) drawNode(surface, ring, name, log, now);
}

function drawMessage(
  pen: CanvasRenderingContext2D,
  sent: Sent,
  at: Point & { isLost: boolean },
  ring: Ring,
): void {
  const isChosen = selectedMessage.value === sent.id;
  const size = ring.places.size > 30 ? 2 : 4.5;
  pen.fillStyle = messageColour(sent.about);
  if (at.isLost) {
    pen.strokeStyle = colour('--bad');
    pen.lineWidth = 2;
    cross(pen, at, size);
    return;
  }
  if (ring.places.size <= 12 || isChosen) {
    pen.strokeStyle = pen.fillStyle;
    pen.globalAlpha = isChosen ? 0.9 : 0.22;
    pen.lineWidth = isChosen ? 2 : 1.5;
    line(pen, ring.places.get(sent.from) as Point, at);
    pen.globalAlpha = 1;
  }
  circle(pen, at.x, at.y, isChosen ? size + 3 : size);
  pen.fill();
}

function find(x: number, y: number, surface: Surface): { message?: Sent; node?: string } {
  const log = run.value?.log;
  if (log === undefined) return {};
  const ring = layOut(hostsOn(log), surface);
  const nowMs = timeMs.value;
  for (const message of log.around(nowMs, nowMs)) {
    const at = positionOf(message, nowMs, log, ring);
    if (at !== null && Math.hypot(at.x - x, at.y - y) < 9) return { message };
  }
  for (const [node, at] of ring.places)
    if (Math.hypot(at.x - x, at.y - y) < ring.nodeRadius + 5) return { node };
  return {};
}

export function Ring(): JSX.Element {
  return (
    <Canvas
      label="The cluster on a ring"
      draw={draw}
      onPoint={(x, y, surface) => {
        const { message, node } = find(x, y, surface);
        if (message !== undefined)
          return `${spaced(message.about)}, ${message.from} → ${message.to}, sent at ${milliseconds(message.sentAt)}`;
        const { state, observers } = suspicions.value.get(node ?? '') ?? {};
        return observers === undefined
          ? (node ?? '')
          : `${node}: ${state} in the view of ${listed(observers)}`;
      }}
      onPick={(x, y, surface) => {
        const { message, node } = find(x, y, surface);
        selectedMessage.value = message?.id ?? null;
        // A host without a trace has no machines to show.
        if (node !== undefined && run.value?.log.nodes.includes(node) !== true) return;
        if (message === undefined) selectedNode.value = node === selectedNode.value ? null : (node ?? null);
      }}
    />
  );
}

/** The kinds of messages that are in flight, or were a moment ago. */
export function Legend(): JSX.Element {
  dependOn(growth);
  const log = run.value?.log;
  const kinds = new Set<string>();
  if (log !== undefined) {
    for (const { about } of log.around(textMs.value - 300, textMs.value)) {
      kinds.add(about);
      if (kinds.size === 6) break;
    }
  }
  return (
    <div class="legend">
      {[...kinds].toSorted().map((about) => (
        <span key={about}>
          <i style={{ background: messagePaint(about) }} />
          {spaced(about)}
        </span>
      ))}
    </div>
  );
}
