/** The whole run in one strip: leaders, failures, chapters, and the current position. */
import type { JSX } from 'preact';
import { dependOn } from '../depend-on.ts';
import { colourOf } from '../run/labels.ts';
import { timeIn } from '../run/times.ts';
import { titleOf } from '../run/titles.ts';
import { futures } from '../futures.ts';
import { growth, run, seek, seekTime, timeMs } from '../state.ts';
import { Canvas, colour, type Surface } from './canvas.tsx';
import { hatch } from './hatch.ts';
import { isByStep, zoom } from './space-time.tsx';

const chaptersHeight = 13;
const futuresHeight = 9;

/** How many milliseconds a pixel of the strip stands for. */
const scaleOf = ({ width }: Surface): number => Math.max(1, run.value?.log.endMs ?? 0) / width;

function draw(surface: Surface): void {
  const { pen, width, height } = surface;
  dependOn(growth);
  const { value } = run;
  if (value === null) return;
  const { log, chapters } = value;
  const scale = scaleOf(surface);
  const top = chapters.length === 0 ? 0 : chaptersHeight;
  const rowHeight = (height - top) / Math.max(1, log.nodes.length);
  for (const [row, node] of log.nodes.entries()) {
    const statuses = log.statusesOf(node);
    for (const [at, { index, status, stallMs }] of statuses.entries()) {
      const next = statuses[at + 1];
      const [left, right] = [
        log.timeAt(index) / scale,
        next === undefined ? width : log.timeAt(next.index) / scale,
      ];
      pen.fillStyle = colour(colourOf(status));
      pen.globalAlpha =
        stallMs !== undefined || status === 'leader' || status === 'leaseController' ? 0.7 : 0.2;
      if (status !== 'down' && status !== 'silent')
        pen.fillRect(
          left,
          top + row * rowHeight,
          Math.max(0.5, right - left),
          Math.max(0.5, rowHeight - 0.5),
        );
    }
  }
  pen.globalAlpha = 1;
  for (const { node, fromMs, toMs } of log.gaps)
    hatch(pen, fromMs / scale, top + log.nodes.indexOf(node) * rowHeight, (toMs - fromMs) / scale, rowHeight);
  pen.fillStyle = colour('--bad');
  // The stalls of a real node are drawn in its row.
  const isStall = (index: number): boolean =>
    log.isReal && /^(PAUSED|RESUMED)$/.test(log.steps[index]?.input.type ?? '');
  for (const index of log.happenings)
    if (!isStall(index)) pen.fillRect(log.timeAt(index) / scale, top, 1, height - top);
  if (log.broke !== undefined) pen.fillRect(Math.min(width - 3, log.broke.t / scale - 1), 0, 3, height);
  drawFutures(surface, scale);
  pen.font = "11px system-ui, 'DejaVu Sans', sans-serif";
  pen.textBaseline = 'top';
  pen.fillStyle = colour('--soft');
  for (const { atMs, name } of chapters) {
    pen.fillRect(atMs / scale, 0, 1, height);
    pen.fillText(name, atMs / scale + 3, 1);
  }
  pen.strokeStyle = colour('--accent');
  pen.lineWidth = 1.5;
  // What the diagram above shows; with even steps, only where it is.
  const shown = isByStep.value ? 0 : width / zoom.value.time / scale;
  pen.strokeRect(timeMs.value / scale - 0.62 * shown, 0.75, Math.max(1, shown), height - 1.5);
}

/** The redder a part of the strip, the more futures from there fail. */
function drawFutures({ pen, height }: Surface, scale: number): void {
  if (futures.value?.of !== run.value) return;
  const { crossroads } = futures.value;
  for (const [at, { atMs, tried, broken }] of crossroads.entries()) {
    if (tried === 0) continue;
    const endMs = crossroads[at + 1]?.atMs ?? run.value?.log.endMs ?? atMs;
    for (const [paint, share] of [
      ['--good', 1 - broken / tried],
      ['--bad', broken / tried],
    ] as const) {
      pen.fillStyle = colour(paint);
      pen.globalAlpha = share;
      pen.fillRect(atMs / scale, height - futuresHeight, (endMs - atMs) / scale, futuresHeight);
    }
  }
  pen.globalAlpha = 1;
}

export function Overview(): JSX.Element {
  return (
    <Canvas
      label="The whole run"
      draw={draw}
      onPoint={(x, _, surface) => {
        const { log } = run.value ?? {};
        const near = nearestHappening(x, surface);
        if (log === undefined) return '';
        const ms = x * scaleOf(surface);
        const missing = new Set(
          log.gaps.filter(({ fromMs, toMs }) => fromMs <= ms && ms < toMs).map(({ node }) => node),
        );
        if (near === -1)
          return `${timeIn(log, ms)}${missing.size === 0 ? '' : `: steps of ${[...missing].join(', ')} were not kept`}`;
        return `${log.steps[near]?.node} ${titleOf(log, near)} at ${timeIn(log, log.timeAt(near))}`;
      }}
      onPick={(x, _, surface) => {
        const near = nearestHappening(x, surface);
        if (near === -1) seekTime(x * scaleOf(surface));
        else seek(near);
      }}
      onDrag={(dx, surface) =>
        seekTime(Math.max(0, Math.min(run.value?.log.endMs ?? 0, timeMs.value + dx * scaleOf(surface))))
      }
    />
  );
}

/** A happening within two pixels; -1: none. */
function nearestHappening(x: number, surface: Surface): number {
  const log = run.value?.log;
  const scale = scaleOf(surface);
  return log?.happenings.findLast((index) => Math.abs(log.timeAt(index) / scale - x) < 2) ?? -1;
}
